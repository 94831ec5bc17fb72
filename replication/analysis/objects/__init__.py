"""Consistency checks for histories from any tool, by the data type of their objects.

    Calls ──kinds──▶ matching model ──judge──▶ Finding

Registers, lists, sets and counters whose reads identify the writes they observed are checked in
linear time, with one module per type. ``judge`` passes the rest to the linearizability search.
"""

"""Consistency checks for histories from any tool, by the data type of their objects.

    Calls ──model_inference──▶ matching model ──checker──▶ Finding

Registers, lists, sets and counters whose reads identify the writes they observed are checked in
linear time, with one module per type. ``checker`` passes the rest to the linearizability search.
"""

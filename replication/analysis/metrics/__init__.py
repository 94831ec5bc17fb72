"""Metrics computed from a history.

``availability`` says whether and how quickly requests were served, ``data`` what became of the
data, and ``nodes`` what the nodes did. ``lookup`` finds a metric's value by its name.
"""

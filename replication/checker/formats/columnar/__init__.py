"""Reads large histories into numpy columns, without creating a Python object per operation.

These readers are an optimization and define no rules of their own. They decline any input that is
unusual or invalid, which the general readers of ``replication.checker.formats`` then parse or
report.
"""

"""The report of a suite, and its summary in a terminal.

Begin with ``compose``.
"""

"""Turns a suite and the user's choices into cases.

Begin with ``suite_plan``.
"""

"""Checks one submission, and explains a failure.

Begin with ``graded_parts``.
"""

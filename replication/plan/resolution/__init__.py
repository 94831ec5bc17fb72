"""Resolves the tables of a scenario into the parts of a plan.

Begin with ``plan_parts``.
"""

"""Finds the errors for which a scenario is refused, and the notes on one that is accepted."""

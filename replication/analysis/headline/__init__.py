"""Builds a run's headline: the sentences at the top of a report that state the main result."""

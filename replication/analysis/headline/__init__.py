"""Words a run's result: its one-line answer, and the headline above its table."""

"""The headline of a run: the scenario's answer template, filled from the findings."""

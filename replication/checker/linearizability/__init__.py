"""Linearizability algorithms, shared by the checks of runs and of imported histories."""

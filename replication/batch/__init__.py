"""Batches of runs: the runs of a parameter sweep, and the workers that execute them.

sweeps    each combination of values, variant and seed
workers   the cores of this machine, or a Dask cluster
"""

"""Batches of runs: what to run, and the one executor of scenarios, sweeps, suites and add-ons.

options   what a command or a call asks for: a suite or a scenario, real or simulated
dispatch  from those options to the reports of a scenario, for the command line and for Python
runs      a planned run, the nodes that its faults target, and the command that reproduces it
sweeps    a run for each combination of values, variant and seed
execute   executes planned runs in the simulator or on real processes, and saves them
          (``forked_sides`` simulates a single run on two cores)
measure   runs on real processes, in ``rounds`` of ``sides`` that fit the machine's ``capacity``
drivers   the processes that run those sides, and the clusters that they keep
saving    the analysis and the reports of a finished run
workers   the cores of this machine, or a Dask cluster (``dask_cluster``)
"""

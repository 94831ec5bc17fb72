"""Swarm testing: each of many seeds generates a scenario, which is simulated and checked.

    drawing    generates a seed's scenario within ``[swarm]`` and one of its ``profiles``, with
               ``timed_faults`` and ``triggered_faults``
    seeds      simulates and checks it
    campaign   aggregates the results, saves them to disk, and chooses the seeds to try first
    coverage   the faults, overlapping faults, states and message exchanges that a seed covered
    shrinking  minimises a failing scenario; ``timeline`` prints its events

``replication.experiments.batch.workers`` decides where the simulations run.
"""

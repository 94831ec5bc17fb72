"""The failover report: what clients see in each design when something fails.

``cases`` chooses the faults and their targets, ``cells`` sums up their runs, ``verdicts`` gives the
answer, and ``page`` composes both. ``trials`` simulates the ``remedies`` of each missed limit.
``replication.experiments.built_in.shared`` has the steps in between.

A fault has two costs, which are measured separately: the interruption when it begins, and the
steady state while it lasts. The sections that ``--full`` adds are the suite
``scenarios/failover.toml``.
"""

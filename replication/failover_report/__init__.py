"""The failover report: what clients see in each design when something fails.

    options ──setup──▶ Column ──cases──▶ Case ──execute──▶ RunFigures ──cells──▶ Cell
                                                                                  │
                                                                Document ◀──page──┘

A fault has two costs, which are measured separately: the interruption when it begins, and the
steady state while it lasts. ``timing`` sizes the runs for that, and ``limits`` judges them against
the expectations in the user's file. The sections that ``--full`` adds are the suite
``scenarios/failover.toml``.
"""

"""Coursework: ten labs, checked by the simulator.

A lab is a directory in ``course`` with ``lab.toml``, the assignment sheet, starter code and the
files that its parts need. A part has one or more of these checks:

- ``scenario``: a simulated run, as clients observe it. It passes when every ``[[expect]]`` is met.
- ``swarm``: fuzzing; the same, with a different workload and different faults for each seed.
- ``script``: rare interleavings of messages, crashes and long outages, applied to one replica. A
  scenario may also have a script, so that a bug is found regardless of the seeds.
- ``schedules``: random message-level schedules of a whole cluster, with invariants that are checked
  after every step (``replication.lab.events``).
- ``question``: questions about runs of the two built-in clusters, for experiments.

::

    course/ ──catalogue──▶ Lab ──checker──▶ Results ──▶ table, results.json, grades.csv
                                   │
                     sandbox ──▶ submission     the student's code, in a process of its own

The grading process never imports a submission.
"""

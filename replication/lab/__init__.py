"""Coursework: ten labs, checked by the simulator.

A course is a folder that lists labs; ours is ``course``. A lab is a subfolder with ``lab.toml``,
the assignment sheet, starter code and the files that its parts need. A part has one or more of
these checks:

- ``scenario``: a simulated run, as clients observe it. It passes when every ``[[expect]]`` is met.
- ``swarm``: fuzzing; the same, with a different workload and different faults for each seed.
- ``script``: rare interleavings of messages, crashes and long outages, applied to one replica. A
  scenario may also have a script, so that a bug is found regardless of the seeds.
- ``schedules``: a search of the message-level schedules that ``system_model`` allows, with
  invariants that are checked after every step (``events``).
- ``question``: questions about runs of the two built-in clusters, for experiments.

::

    course/ ──definition──▶ Lab ──checking──▶ Results ──grading──▶ results.json, grades.csv
                                     │
                                student_code     runs in a process of its own

The grading process never imports a submission. The files of a course import the modules of this
folder, so none of them may move. Its subpackages are private.
"""

"""The conflict report: what each way of writing loses and costs in each design.

``ways`` finds the ways of writing that a setup allows, and the settings that lead to each.
``loads`` gives all of them the same updates, and ``cases`` combines both. ``figures`` counts what
became of the writes, ``cells`` and ``verdicts`` sum that up, and ``page`` composes it.

``replication.setup_report`` has the steps in between. The sections that ``--full`` adds are the
suite ``scenarios/conflicts.toml``.
"""

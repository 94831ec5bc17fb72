"""The conflict report: what each way of writing loses and costs in each design.

``loads`` gives each way of writing that a setup allows the same updates, and ``cases`` combines
both. ``figures`` counts what became of the writes, ``cells`` and ``verdicts`` sum that up,
``cheapest`` chooses a remedy, and ``page`` composes it.

``replication.experiments.built_in.shared`` has the steps in between. The sections that ``--full``
adds are the suite ``scenarios/conflicts.toml``.
"""

"""Add-ons: optional features that build on the core, which runs without them.

The core imports nothing from here. It finds a command through the table in ``replication.cli``, and
anything else through ``replication.backends.registry.load_addon``.
"""

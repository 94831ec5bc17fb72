"""Runs scenarios on attached clusters, which are already running: ``--leader attach:shop.toml``."""

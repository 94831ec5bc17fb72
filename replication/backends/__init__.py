"""Lookup of the backends that can be compared.

registry   backends by name
models     models of other systems, built on the project's backends: ``models.toml``
packages   install commands for optional dependencies
"""

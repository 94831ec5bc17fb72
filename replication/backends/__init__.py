"""Lookup of the backends that can be compared.

A backend is a system under test, such as a built-in protocol or a real database. The modules are:

registry   finds a backend by its name
models     imitates other systems by giving a built-in backend their settings (``models.toml``)
packages   gives the install commands for optional dependencies
"""

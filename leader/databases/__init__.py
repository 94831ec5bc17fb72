"""Adapters of real leader-based databases; an add-on."""

"""Adapters of real leaderless databases; an add-on."""

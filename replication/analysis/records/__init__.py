"""Dataclasses that make up the findings, by subject: ``pictures``, ``data``, ``service``."""

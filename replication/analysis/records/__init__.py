"""Dataclasses that make up the findings, by subject: data, service, windows and diagrams."""

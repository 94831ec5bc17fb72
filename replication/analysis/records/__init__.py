"""Dataclasses for the analysis results: data anomalies, availability, windows and diagrams."""

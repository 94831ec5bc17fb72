"""Metrics computed from a history: latency, outages, failovers, conflicts and staleness."""

"""Traces of violations: replays a simulated run and selects the steps that explain a failure."""

"""Reads and validates a suite file."""

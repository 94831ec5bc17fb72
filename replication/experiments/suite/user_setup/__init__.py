"""The user's choices for a suite: options, overrides and a scenario file as its setup."""

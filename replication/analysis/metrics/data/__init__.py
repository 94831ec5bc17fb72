"""What became of the data: losses, conflicts and stale reads."""

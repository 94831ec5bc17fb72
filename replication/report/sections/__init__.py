"""The tables and other blocks from which pages are assembled."""

"""A chart of the kind "impact", which lists each run under its fault. Begin with ``tables``."""

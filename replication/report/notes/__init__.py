"""The notes on a result. Begin with ``collect``."""

"""Consistency and isolation checks of histories, and the file formats of other tools' histories.

The checker imports neither runs nor reports. Begin with ``findings`` for what a check returns, and
``formats.loader`` for the way from a file to its verdict.
"""

"""The first pages of ``quick`` and of the comparison: both designs in one table.

``cases`` selects cases of the failover and conflict reports, and adds those of ``experiments``.
``cells`` reduces each to one figure, ``rows`` lists the rows of the two tables, ``answer`` words
what follows from the figures, and ``page`` composes all of it.
"""

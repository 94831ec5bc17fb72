"""Documents, which have one content in any format, and the numbers that they show.

    model         the blocks of a document: paragraphs, tables and charts
    html, markdown, terminal   its three renderers
    aligned_table  the layout of a table of numbers in a terminal
    figures       the values of cells, each of which is one figure
    formats       formatting of untrusted text, times and verdicts, shared by the renderers
    series        the runs of one system in one experiment, and a metric's value and spread
    estimates     a median and its confidence interval, with the digits that the runs support
    denominators  what a count or a percentage is a part of
    tables        tables of metrics over series

Reports and ``replication.experiments.suite`` build their documents from these blocks.
"""

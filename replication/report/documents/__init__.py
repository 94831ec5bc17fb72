"""Documents, which have one content in any format, and the blocks that all reports share.

    series     the runs of one system in one experiment, and a metric's value and spread over them
    model      the blocks of a document: paragraphs, tables and charts
    html, markdown, terminal   its three renderers
    plot       the chart toolkit: axes, marks, frames, bars and legends
    tables     tables of metrics
    charts     charts that compare metrics; ``sweep`` draws them over a setting
    timelines  charts over the time of a run
    failover   the blocks of a failover report
    conflicts  the blocks of a conflict report
    single_run the failover and conflict reports of one run

``replication.suite`` assembles these blocks as a suite file specifies.
"""

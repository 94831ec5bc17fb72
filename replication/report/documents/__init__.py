"""The comparison, failover and conflict reports, as documents that have one content in any format.

    series     the runs of one system in one experiment, and a metric's value and spread over them
    model      the blocks of a document: paragraphs, tables and charts
    tables     tables of metrics, in which every number links to its run
    plot       bar charts and plot frames that adapt to any page width
    charts     charts that compare metrics, each with its data as a table
    timelines  charts over the time of a run
    failover   the blocks of a failover report
    conflicts  the blocks of a conflict report
    render     a document as one self-contained HTML file, and as Markdown
    single_run the failover and conflict reports of one run

``replication.suite`` assembles these blocks as a suite file specifies.
"""

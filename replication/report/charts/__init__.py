"""The charts and diagrams of reports, drawn as SVG.

The toolkit:

    svg               elements and scales
    plot              axes, marks, frames, bars and legends
    lanes             node roles, events and operations on the rows of a diagram
    requests          a mark for every request of a run, by time and latency

Charts that compare systems, for suites, sweeps and the failover and conflict reports:

    grid              a table with a number and a drawing in each cell: the comparison's main figure
    metric_charts     bars and curves of metrics
    series_timelines  writes and conflicts over time, with a panel for each series
    sweep             a metric over the values of a setting
    products          the write downtime of real databases
    setup             a diagram of the two designs

Charts of one run:

    run_timelines     outcomes, latency, node roles and divergence over time
    run_requests      both sides' requests over time
    space_time        the writes, reads and versions of one conflicting key
    witness_chart     the operations that prove a violation
    trace             the messages that led to a violation, as a sequence diagram
"""

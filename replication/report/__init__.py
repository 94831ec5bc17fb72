"""Turns findings into documents, and stores runs; it formats numbers but does no analysis.

    RunFindings ──▶ Series ──▶ Document ──▶ terminal, HTML, Markdown
         └────────────────────────────────▶ findings.json, results.db, junit.xml, CSV

Each part imports only those below it:

    outputs    prints results in a terminal or as Markdown, and points to the stored reports
    storage    run directories and results.db; it writes all outputs of a run
    pages      what each report says, and in which order
    notes      the notes on a result
    sections   the tables and other blocks of the pages
    labels     the rows, columns and names that those share
    charts     the charts and diagrams, drawn as SVG
    documents  the model of a document, its three renderers, and the series behind its numbers

The folder ``templates`` has the HTML templates, style sheets, scripts and the glossary.

Begin with ``pages``, whose ``pages.run_report`` assembles the report of one run.
"""

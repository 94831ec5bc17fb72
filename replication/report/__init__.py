"""Turns findings into documents, and stores runs; it formats numbers but does no analysis.

    RunFindings ──▶ Series ──▶ Document ──▶ terminal, HTML, Markdown
         └────────────────────────────────▶ findings.json, results.db, junit.xml, CSV

Begin with ``run_report`` and ``sweep_report``, which assemble the blocks of ``summary`` and of the
other modules. ``documents`` has the model, its three renderers and the charts. ``run_directory``
names and finds run directories, and writes all outputs of a run.
"""

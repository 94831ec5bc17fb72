"""Renders the results of a run as reports; it formats numbers but does no analysis.

    RunFindings ──summary──▶ Summary ──▶ terminal, report.html, report.md, junit.xml
         └──────────────────────────────▶ results.db, findings.json

``summary.summarize`` is the only place where a number becomes text, so the terminal output, the
HTML report, report.md and junit.xml cannot disagree. It starts with ``formats.sanitize``, which
truncates all text from a scenario, a client or a node (keys, values, messages) and makes it
printable. Each renderer then escapes that text for its own format.

``run_directory`` names, lists and finds run directories and writes all outputs of a run;
``results_db`` collects all runs in one SQLite file.
"""

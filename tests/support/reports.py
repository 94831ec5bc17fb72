"""A run's reports as text."""

import re
from io import StringIO
from xml.etree.ElementTree import Element, fromstring

from rich.console import Console

from replication.report import outputs
from replication.report.documents.html import to_html
from replication.report.documents.markdown import to_markdown
from replication.report.documents.model import indent_of, is_heading, lines_of, plain_text
from replication.report.documents.series import Series
from replication.report.labels.run_setup import setup_facts
from replication.report.pages.junit import junit_xml
from replication.report.pages.run_report import for_display, run_report
from replication.report.pages.sweep_report import sweep_report
from replication.report.pages.topic_reports import reports_of_run
from replication.report.sections.metric_rows import metric_rows, named_values


def html(*runs):
    return to_html(run_report(for_display(*runs)) if len(runs) == 1 else sweep_report(runs))


def markdown(run):
    return to_markdown(run_report(for_display(run)))


def topic_page(run, stem):
    """Return the run's report "failover" or "conflicts"."""
    return dict(reports_of_run(for_display(run), "report.html"))[stem]


def junit(run):
    return junit_xml(for_display(run))


def terminal(*runs, width=100, full=False):
    stream = StringIO()
    outputs.print_runs(runs, Console(file=stream, width=width), full=full)
    return stream.getvalue()


def rows_of(*tables):
    """Map the label of each row to the texts of its other cells."""
    rows = (row for table in tables for row in table.rows)
    texts = ([" ".join(map(plain_text, lines_of(cell))) for cell in row] for row in rows)
    return {label: cells for label, *cells in texts}


def figures_of(table):
    """Map the path of each row, such as "Fault 1 / writes failed", to the texts of its cells.

    The path has only the name of a phase, without the times and the faults that follow it.
    """
    figures, path = {}, []
    for row in table.rows:
        label, *cells = (" ".join(map(plain_text, lines_of(cell))) for cell in row)
        if is_heading(row):
            label = re.split(r": |, (?:at |[\d.]+ to )", label)[0]
        path[indent_of(row[0]) :] = [label]
        if not is_heading(row):
            assert " / ".join(path) not in figures, "two rows have the same label"
            figures[" / ".join(path)] = cells
    return figures


def headings_of(table):
    """Return the headings of the phases, or of the systems in a table of variants."""
    return [plain_text(row[0]) for row in table.rows if is_heading(row) and not indent_of(row[0])]


def named_rows(sides, *names):
    """Return the rows that these metrics have as the measures of a scenario."""
    columns = [Series.of([side]) for side in sides]
    return [row for found in named_values(columns, names) for row in metric_rows(found)]


def setup_of(*runs):
    """Map each label of the setup, which includes the faults, to its text."""
    return {label.text: text for label, text in setup_facts(runs, with_faults=True).entries}


def columns_of(*tables):
    """Map the heading of each column to the texts of its cells, in tables of variants as rows."""
    texts = {}
    for table in tables:
        for column in zip(table.columns, *table.rows, strict=True):
            heading, *cells = (" ".join(map(plain_text, lines_of(cell))) for cell in column)
            texts[heading] = cells
    return texts


def all_metrics(run):
    """Map the label of each metric to its value on each side, and the comparison of both."""
    [section] = [
        b for b in run_report(for_display(run)).blocks if getattr(b, "anchor", "") == "measures"
    ]
    return rows_of(*section.blocks)


def drawings(text: str) -> list[Element]:
    """Return the outermost SVG elements; a parse error means that one is malformed."""
    found, depth, start = [], 0, 0
    for tag in re.finditer(r"<svg\b[^>]*[^/]>|</svg>", text):
        start = start if depth else tag.start()
        depth += -1 if tag[0] == "</svg>" else 1
        found += [] if depth else [fromstring(text[start : tag.end()])]
    return found

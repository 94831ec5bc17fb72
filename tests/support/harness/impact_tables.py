"""Reads the tables of a chart of the kind "impact", and checks what must hold for all of them."""

import html
import re
from typing import NamedTuple

from replication.analysis.metrics.anomalies import catalogued, shows_harm
from replication.analysis.metrics.lookup import metric_value
from replication.report.documents.html import to_html
from replication.report.documents.markdown import to_markdown
from replication.report.documents.model import Document, is_heading
from replication.report.documents.terminal import blocks_to_text
from replication.report.labels.wrong_data import WRONG_DATA
from replication.suite.report.charts import draw_charts
from replication.suite.report.impact.fault_cases import fault_cases
from replication.suite.report.impact.tables import name_anomaly

WRITES, READS, WHOLE_RUN = "Writes during the fault", "Reads during the fault", "In the whole run"
_UNITS = {"µs": 1e3, "ms": 1e6, "s": 1e9, "": 1}


class Row(NamedTuple):
    fault: str  # its two headings
    case: str
    label: str
    href: str  # of its run; "" if it has no figure
    cells: dict[str, str]


def rows(results, title, chart=None):
    """Return the rows with figures of one of the tables; none if it is left out."""
    found, headings = [], ["", ""]
    for table in draw_charts(chart or results.suite.figure, results):
        for row in table.rows if table.title == title else ():
            label, *cells = row
            if is_heading(row):
                headings[label.indent] = label.text
                continue
            texts = dict(zip(table.columns[1:], (cell.text for cell in cells), strict=True))
            found.append(Row(*headings, label.text, max(cell.href for cell in cells), texts))
    return found


def number(text):
    """Return a printed count, or a duration in ns, without the sign of a bound."""
    if text in ("none", "none seen", ""):
        return 0
    figure, _, unit = text.lstrip("≥≤<>").partition(" ")
    return float(figure.replace(",", "")) * _UNITS[unit]


def check_tables(results, chart=None):
    """No anomaly of any run is missing, and the three formats have the same figures."""
    chart = chart or results.suite.figure
    listed = rows(results, WHOLE_RUN, chart)
    for run in (run for case in fault_cases(chart, results) for run in case.series.runs):
        for metric in WRONG_DATA.keys() - {"deletes-undone"}:
            if shows_harm(catalogued(metric), run.side):
                texts = [row.cells[name_anomaly(metric)] for row in listed if row.href == run.href]
                total = sum(map(number, texts))
                assert total == metric_value(run.side, metric) or metric == "money-left", metric
                assert total > 0
    tables = draw_charts(chart, results)
    document = Document("", tables)
    body = to_html(document).partition("<main>")[2].partition("</main>")[0]
    expected = [span.text for t in tables for row in t.rows for span in row[1:] if span]
    for text in (
        blocks_to_text(tables, 100),
        to_markdown(document).replace("\\", ""),
        html.unescape(re.sub(r"<[^>]*>", " ", body)),
    ):
        text, position = " ".join(text.split()), 0
        for figure in expected:
            position = text.index(figure, position) + len(figure)

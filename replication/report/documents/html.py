"""Renders a document as one HTML file that needs no network, and works without its script."""

from functools import cache

from jinja2 import Environment, PackageLoader, StrictUndefined

from replication.report.documents.model import Document, lines_of, plain_text, spans_of
from replication.report.formats import escape_unprintable, join_units

_RECORDS_EXPANDED_MAX = 16


def to_html(document: Document) -> str:
    return template_environment().get_template("document.html").render(document=document)


@cache
def template_environment() -> Environment:
    environment = Environment(
        loader=PackageLoader("replication.report"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters |= {
        "kind": lambda block: type(block).__name__,
        "lines": lines_of,
        "spans": spans_of,
        "plain": plain_text,
        "printable": escape_unprintable,
        "join_units": join_units,
    }
    environment.globals["records_expanded_max"] = _RECORDS_EXPANDED_MAX
    return environment

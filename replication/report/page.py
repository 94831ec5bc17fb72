"""report.html, one file that needs no network and no script, and its twin for pull requests."""

import tomllib
from collections.abc import Sequence
from functools import cache, lru_cache
from importlib.resources import files
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined, Template
from markupsafe import Markup

from replication.analysis.findings import Finding, Verdict
from replication.history.steps import Trace
from replication.report import (
    divergence,
    failover_picture,
    figure,
    formats,
    lanes,
    space_time,
    svg,
    visibility,
)
from replication.report import trace as steps
from replication.report.model import Cell, Judgement, Summary, Table

ROWS_MAX = 20  # of a ledger: a pull request is read, not searched; the page has more
# Backslash escapes work for every ASCII punctuation sign (CommonMark §2.4); "|" ends a table cell
# even inside code.
_ESCAPES = str.maketrans({each: f"\\{each}" for each in "\\`*_{}[]<>#|~$@!&"})

Swatch = tuple[Markup, str]  # one entry of a legend: a drawing and its words


def page(summary: Summary, trace: Trace | None = None) -> str:
    """Return the page, which begins with the trace of what went wrong, if there is one.

    Everything that came from outside is escaped by the template.
    """
    drawing, marks = figure.figure(summary)
    sides = summary.run.sides.values()
    kinds = {point.kind for side in sides for point in side.latency_points}
    roles = {period.role for side in sides for period in side.roles}
    return environment().get_template("report.html").render(
        summary=summary,
        trace=trace,
        titles=[side.title for side in sides],
        configurations={side.title: side.configuration for side in sides},
        short=[[row.label, *map(row.text, summary.run.sides)] for row in summary.short],
        outcomes=figure.outcomes(summary),
        figure=drawing,
        marks=marks,
        waterfalls=failover_picture.waterfalls(summary),
        failover_pictures=failover_picture.drawings(summary),
        divergence=divergence.drawing(summary),
        space_times=space_time.drawings(summary),
        picture_legend=_picture_legend,
        simulated=all(side.simulated for side in sides),
        visibility=visibility.drawing(summary),
        legends=[
            [_box(f"bar {each}", each) for each in figure.OUTCOMES],
            [_kind(each) for each in figure.SHAPES if each in kinds],
            [_box(f"role {each}", each) for each in figure.ROLES if each in roles],
        ],
        first_violation=_first_violation(summary.judgements),
    )  # fmt: skip


@lru_cache(maxsize=1)
def environment() -> Environment:
    """Return the templates of all pages."""
    environment = Environment(
        loader=PackageLoader("replication.report"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters["verdict_class"] = verdict_class
    words = files("replication.report").joinpath("templates", "glossary.toml")
    environment.globals["glossary"] = tomllib.loads(words.read_text(encoding="utf-8")).items()
    environment.globals["utc"] = formats.utc
    environment.globals |= {
        "marked": steps.marked,
        "trace_drawings": steps.drawings,
        "trace_moment": steps.moment,
    }
    environment.policies["json.dumps_kwargs"] = {"separators": (",", ":")}
    return environment


def traced(trace: Trace) -> str:
    """Return a page that has nothing but a trace."""
    return environment().get_template("traced.html").render(trace=trace)


def markdown(summary: Summary, whole: bool = True) -> str:
    """Return the report as GitHub-flavoured Markdown.

    If not ``whole``, its beginning: the answer, every measure side by side, the reasons of the
    verdicts.
    """
    return _template("report.md").render(
        summary=summary, whole=whole, rows_max=ROWS_MAX, code=_code
    )


def picture(summary: Summary) -> str:
    """Return the picture that answers the question as an SVG file, which needs no page."""
    style = files("replication.report").joinpath("templates", "report.css")
    rules = f"<style><![CDATA[{style.read_text(encoding='utf-8')}]]></style>"
    look = "font-family: system-ui, sans-serif; background: var(--paper)"
    about = f'xmlns="http://www.w3.org/2000/svg" style="{look}"'
    begin, _, rest = str(figure.outcomes(summary)).partition(">")
    return f"{begin} {about}>{rules}{rest}\n"


def short_markdown(
    question: str,
    answers: Sequence[tuple[str, str]],
    table: Table,
    notes: Sequence[str],
    again: str = "",
) -> str:
    """Return what a terminal shows of one or several runs, to be shared."""
    return _template("short.md").render(
        question=question, answers=answers, table=table, notes=notes, again=again, code=_code
    )


@cache
def _template(name: str) -> Template:
    return environment().overlay(finalize=_escaped).get_template(name)


def _escaped(value: Any) -> Markup:
    """Escape every sign that Markdown or GitHub (mentions, HTML, mathematics) could act on."""
    return value if isinstance(value, Markup) else Markup(str(value).translate(_ESCAPES))


def _code(text: str) -> Markup:
    """Return a code span that its content cannot leave (CommonMark §6.1)."""
    fence = "`"
    while fence in text:
        fence += "`"
    return Markup(f"{fence} {text} {fence}" if "`" in text else f"{fence}{text}{fence}")


def verdict_class(item: Cell | Finding | None) -> str:
    """Return the style class that colours a cell or a finding."""
    if item is None or item.verdict is None:
        return ""
    return f"v-{item.verdict}" if item.promised else "v-unpromised"


def _first_violation(judgements: list[Judgement]) -> tuple[str, str] | None:
    """Return (anchor, words) of the earliest witness, of broken promises first."""
    found = [
        (not judgement.finding.promised, witness.at_s is None, witness.at_s or 0.0, witness.anchor)
        for judgement in judgements
        if judgement.finding.verdict is Verdict.VIOLATED
        for witness in judgement.witnesses
    ]
    if not found:
        return None
    unpromised, _, _, anchor = min(found)
    return anchor, "See the first anomaly" if unpromised else "See how a promise was broken"


def _swatch(content: str, words: str) -> Swatch:
    drawing = svg.element("svg", content, viewBox="0 0 22 12", class_="swatch", aria_hidden="true")
    return Markup(drawing), words


def _box(class_: str, words: str, height: float = 10) -> Swatch:
    """Return the entry of a bar; what failed has a pattern besides its colour."""
    place = (1, 6 - height / 2, 20, height)
    pattern = svg.rect(*place, "hatched", rx=2) if words == "fail" else ""
    return _swatch(svg.rect(*place, class_, rx=2) + pattern, words)


def _kind(kind: str) -> Swatch:
    mark = svg.path([figure.shape(kind, 0, 0)], f"{figure.shape_class(kind)} key")
    return _swatch(svg.group([mark], transform="translate(11 6) scale(1.6)"), kind)


def _picture_legend(kinds: list[str]) -> list[Swatch]:
    """Return the legend of a large picture with these kinds of marks."""
    return [
        _box("op ok", "read", lanes.BAR_HEIGHTS["get"]),
        _box("op ok", "write", lanes.WRITE_HEIGHT),
        _box("op unknown", "unknown", lanes.WRITE_HEIGHT),
        _box("op fail", "fail", lanes.WRITE_HEIGHT),
        _swatch(svg.path(["M9 1.5l4 4.5l-4 4.5"], "turn"), "turned to another node"),
        *(_swatch(*lanes.mark_key(kind)) for kind in kinds),
    ]

"""report.html, which works offline and without JavaScript, and its Markdown version."""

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
    failover_chart,
    formats,
    lanes,
    space_time,
    svg,
    timeline_chart,
    visibility,
)
from replication.report import trace as steps
from replication.report.model import Cell, Judgement, Summary, Table

ROWS_MAX = 20  # per table in Markdown, to keep pull requests short; the HTML report has more
# Backslash escapes work for every ASCII punctuation sign (CommonMark §2.4); "|" ends a table cell
# even inside code.
_ESCAPES = str.maketrans({char: f"\\{char}" for char in "\\`*_{}[]<>#|~$@!&"})

Swatch = tuple[Markup, str]  # one entry of a legend: a symbol and its label


def page(summary: Summary, trace: Trace | None = None) -> str:
    """Return the HTML report, which begins with the failure trace if there is one.

    The template escapes all untrusted text.
    """
    drawing, marks = timeline_chart.figure(summary)
    sides = summary.run.sides.values()
    kinds = {point.kind for side in sides for point in side.latency_points}
    roles = {period.role for side in sides for period in side.roles}
    return environment().get_template("report.html").render(
        summary=summary,
        trace=trace,
        titles=[side.title for side in sides],
        configurations={side.title: side.configuration for side in sides},
        short=[[row.label, *map(row.text, summary.run.sides)] for row in summary.short],
        outcomes=timeline_chart.outcomes(summary),
        figure=drawing,
        marks=marks,
        waterfalls=failover_chart.waterfalls(summary),
        failover_pictures=failover_chart.drawings(summary),
        divergence=divergence.drawing(summary),
        space_times=space_time.drawings(summary),
        picture_legend=_picture_legend,
        simulated=all(side.simulated for side in sides),
        visibility=visibility.drawing(summary),
        legends=[
            [_box(f"bar {outcome}", outcome) for outcome in timeline_chart.OUTCOMES],
            [_kind(kind) for kind in timeline_chart.SHAPES if kind in kinds],
            [_box(f"role {role}", role) for role in timeline_chart.ROLES if role in roles],
        ],
        first_violation=_first_violation(summary.judgements),
    )  # fmt: skip


@lru_cache(maxsize=1)
def environment() -> Environment:
    """Return the Jinja environment of all templates."""
    environment = Environment(
        loader=PackageLoader("replication.report"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters["verdict_class"] = verdict_class
    glossary = files("replication.report").joinpath("templates", "glossary.toml")
    environment.globals["glossary"] = tomllib.loads(glossary.read_text(encoding="utf-8")).items()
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

    If not ``whole``, return only the first part: the answer, all metrics side by side, and the
    reasons for the verdicts.
    """
    return _template("report.md").render(
        summary=summary, whole=whole, rows_max=ROWS_MAX, code=_code
    )


def picture(summary: Summary) -> str:
    """Return the overview chart as a standalone SVG file."""
    style = files("replication.report").joinpath("templates", "report.css")
    rules = f"<style><![CDATA[{style.read_text(encoding='utf-8')}]]></style>"
    css = "font-family: system-ui, sans-serif; background: var(--paper)"
    attributes = f'xmlns="http://www.w3.org/2000/svg" style="{css}"'
    begin, _, rest = str(timeline_chart.outcomes(summary)).partition(">")
    return f"{begin} {attributes}>{rules}{rest}\n"


def short_markdown(
    question: str,
    answers: Sequence[tuple[str, str]],
    table: Table,
    notes: Sequence[str],
    again: str = "",
) -> str:
    """Return the terminal summary of one or more runs as Markdown, for sharing."""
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
    """Return (anchor, link text) of the earliest witness, preferring violated guarantees."""
    candidates = [
        (not judgement.finding.promised, witness.at_s is None, witness.at_s or 0.0, witness.anchor)
        for judgement in judgements
        if judgement.finding.verdict is Verdict.VIOLATED
        for witness in judgement.witnesses
    ]
    if not candidates:
        return None
    unpromised, _, _, anchor = min(candidates)
    return anchor, "See the first anomaly" if unpromised else "See the first violated guarantee"


def _swatch(content: str, words: str) -> Swatch:
    drawing = svg.element("svg", content, viewBox="0 0 22 12", class_="swatch", aria_hidden="true")
    return Markup(drawing), words


def _box(class_: str, words: str, height: float = 10) -> Swatch:
    """Return the legend entry of a bar; failures are hatched as well as coloured."""
    place = (1, 6 - height / 2, 20, height)
    pattern = svg.rect(*place, "hatched", rx=2) if words == "fail" else ""
    return _swatch(svg.rect(*place, class_, rx=2) + pattern, words)


def _kind(kind: str) -> Swatch:
    mark = svg.path([timeline_chart.shape(kind, 0, 0)], f"{timeline_chart.shape_class(kind)} key")
    return _swatch(svg.group([mark], transform="translate(11 6) scale(1.6)"), kind)


def _picture_legend(kinds: list[str]) -> list[Swatch]:
    """Return the legend of a lane diagram with these kinds of marks."""
    return [
        _box("op ok", "read", lanes.BAR_HEIGHTS["get"]),
        _box("op ok", "write", lanes.WRITE_HEIGHT),
        _box("op unknown", "unknown", lanes.WRITE_HEIGHT),
        _box("op fail", "fail", lanes.WRITE_HEIGHT),
        _swatch(svg.path(["M9 1.5l4 4.5l-4 4.5"], "turn"), "switched to another node"),
        *(_swatch(*lanes.mark_key(kind)) for kind in kinds),
    ]

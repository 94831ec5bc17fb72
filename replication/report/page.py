"""Renders report.html, which works offline and without JavaScript, and the Markdown report."""

import tomllib
from collections.abc import Sequence
from functools import cache, lru_cache
from importlib.resources import files
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined, Template
from markupsafe import Markup

from replication.analysis.findings import Finding, RunFindings, Verdict
from replication.analysis.metrics.control import headline_metrics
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
from replication.report.commands import simulate_command
from replication.report.documents.charts import latency_chart
from replication.report.documents.model import Chart
from replication.report.documents.series import Run, Series
from replication.report.documents.single_run import had_conflict, had_failover
from replication.report.expectations import name_expectations
from replication.report.model import Cell, CheckResult, Summary, Table, describe_source

ROWS_MAX = 20  # per table in Markdown, to keep pull requests short; the HTML report has more
# Backslash escapes work for every ASCII punctuation sign (CommonMark §2.4); "|" ends a table cell
# even inside code.
_ESCAPES = str.maketrans({char: f"\\{char}" for char in "\\`*_{}[]<>#|~$@!&"})

Swatch = tuple[Markup, str]  # one entry of a legend: a symbol and its label


def render_html_report(summary: Summary, trace: Trace | None = None) -> str:
    """Return the HTML report, which begins with the failure trace if there is one.

    The template escapes all untrusted text.
    """
    drawing, marks = timeline_chart.draw_timeline(summary)
    sides = summary.run.sides.values()
    kinds = {point.kind for side in sides for point in side.latency_points}
    roles = {period.role for side in sides for period in side.roles}
    return template_environment().get_template("report.html").render(
        summary=summary,
        trace=trace,
        titles=[side.title for side in sides],
        configurations={side.title: side.configuration for side in sides},
        short=[[row.label, *map(row.text, summary.run.sides)] for row in summary.headline_rows],
        outcomes=timeline_chart.draw_overview(summary),
        figure=drawing,
        marks=marks,
        waterfalls=failover_chart.waterfalls(summary),
        failover_pictures=failover_chart.draw_failovers(summary),
        divergence=divergence.draw_divergence(summary),
        space_times=space_time.draw_space_time_diagrams(summary),
        picture_legend=_diagram_legend,
        latency_charts=_latency_charts(summary.run),
        thinned=any(side.thinned for side in sides),
        has_losses=any(side.conflicts.losses_over_time for side in sides),
        loss_legend=_bar_legend_entry("bar lost", "acknowledged, then lost or overwritten"),
        has_failover=any(map(had_failover, sides)),
        has_conflict=any(map(had_conflict, sides)),
        expectations=name_expectations([summary.run]),
        simulate=simulate_command([summary.run]) if summary.too_busy else "",
        visibility=visibility.draw_freshness_curves(summary),
        legends=[
            [_bar_legend_entry(f"bar {outcome}", outcome) for outcome in timeline_chart.OUTCOMES],
            [_operation_legend_entry(kind) for kind in timeline_chart.SHAPES if kind in kinds],
            [_bar_legend_entry(f"role {role}", role)
             for role in timeline_chart.ROLES if role in roles],
        ],
        first_violation=_first_violation_link(summary.check_results),
    )  # fmt: skip


def _latency_charts(run: RunFindings) -> list[Chart]:
    """Return the latency distributions if the headline is about latencies only, else []."""
    metrics = headline_metrics(run.answer_form, run.measures)
    if not all(metric.is_latency for metric in metrics):
        return []
    all_series = []
    for side in run.sides.values():
        series = Series(side.family, side.title)
        (series.simulated if side.simulated else series.measured).append(Run(side, "", run.again))
        all_series.append(series)
    kinds = dict.fromkeys("read" if "read" in metric.name else "write" for metric in metrics)
    charts = (latency_chart(f"{kind.capitalize()} latency", all_series, kind) for kind in kinds)
    return [chart for chart in charts if chart is not None]


@lru_cache(maxsize=1)
def template_environment() -> Environment:
    """Return the Jinja environment of all templates."""
    environment = Environment(
        loader=PackageLoader("replication.report"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters["verdict_class"] = verdict_class
    environment.filters["join_units"] = formats.join_units
    glossary = files("replication.report").joinpath("templates", "glossary.toml")
    environment.globals["glossary"] = tomllib.loads(glossary.read_text(encoding="utf-8")).items()
    environment.globals["utc"] = formats.format_utc
    environment.globals |= {
        "marked": steps.highlight_versions,
        "trace_drawings": steps.draw_trace,
        "trace_moment": steps.format_trace_time,
    }
    environment.policies["json.dumps_kwargs"] = {"separators": (",", ":")}
    return environment


def render_trace_page(trace: Trace) -> str:
    """Return a standalone HTML page that shows the trace of a failure."""
    return template_environment().get_template("traced.html").render(trace=trace)


def render_markdown(summary: Summary, whole: bool = True) -> str:
    """Return the report as GitHub-flavoured Markdown.

    If not ``whole``, return only the first part: the answer, all metrics side by side, and the
    reasons for the verdicts.
    """
    return _markdown_template("report.md").render(
        summary=summary, whole=whole, rows_max=ROWS_MAX, code=code_span
    )


def render_overview_svg(summary: Summary) -> str:
    """Return the overview chart as a standalone SVG file."""
    style = files("replication.report").joinpath("templates", "report.css")
    rules = f"<style><![CDATA[{style.read_text(encoding='utf-8')}]]></style>"
    css = "font-family: system-ui, sans-serif; background: var(--paper)"
    attributes = f'xmlns="http://www.w3.org/2000/svg" style="{css}"'
    begin, _, rest = str(timeline_chart.draw_overview(summary)).partition(">")
    return f"{begin} {attributes}>{rules}{rest}\n"


def short_markdown(
    question: str,
    answers: Sequence[tuple[str, str]],
    table: Table,
    notes: Sequence[str],
    runs: Sequence[RunFindings],
    commands: Sequence[str],
) -> str:
    """Return the terminal summary of one or more runs as Markdown, for sharing."""
    return _markdown_template("short.md").render(
        question=question,
        answers=answers,
        table=table,
        notes=notes,
        expectations=name_expectations(runs),
        source=describe_source(side for run in runs for side in run.sides.values()),
        commands=commands,
        code=code_span,
    )


@cache
def _markdown_template(name: str) -> Template:
    return template_environment().overlay(finalize=escape_markdown).get_template(name)


def escape_markdown(value: Any) -> Markup:
    """Escape all characters that Markdown or GitHub could interpret as markup or mentions."""
    return value if isinstance(value, Markup) else Markup(str(value).translate(_ESCAPES))


def code_span(text: str) -> Markup:
    """Return ``text`` as a Markdown code span, safe even if it has backticks (CommonMark §6.1)."""
    fence = "`"
    while fence in text:
        fence += "`"
    return Markup(f"{fence} {text} {fence}" if "`" in text else f"{fence}{text}{fence}")


def verdict_class(item: Cell | Finding | None) -> str:
    """Return the CSS class for the verdict of a cell or a finding, or "" if it has no verdict."""
    if item is None or item.verdict is None:
        return ""
    return f"v-{item.verdict}" if item.promised else "v-unpromised"


def _first_violation_link(judgements: list[CheckResult]) -> tuple[str, str] | None:
    """Return (HTML anchor, link text) for the earliest violation, or None if there is none.

    Violations of guaranteed properties take precedence over other anomalies.
    """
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


def _legend_entry(content: str, label: str) -> Swatch:
    drawing = svg.element("svg", content, viewBox="0 0 22 12", class_="swatch", aria_hidden="true")
    return Markup(drawing), label


def _bar_legend_entry(class_: str, label: str, height: float = 10) -> Swatch:
    """Return the legend entry of a bar; failures are hatched as well as coloured."""
    place = (1, 6 - height / 2, 20, height)
    pattern = svg.rect(*place, "hatched", rx=2) if label == "fail" else ""
    return _legend_entry(svg.rect(*place, class_, rx=2) + pattern, label)


def _operation_legend_entry(kind: str) -> Swatch:
    mark = svg.path(
        [timeline_chart.operation_marker_path(kind, 0, 0)],
        f"{timeline_chart.operation_marker_css_class(kind)} key",
    )
    return _legend_entry(svg.group([mark], transform="translate(11 6) scale(1.6)"), kind)


def _diagram_legend(kinds: list[str]) -> list[Swatch]:
    """Return the legend entries of a timeline diagram: operation bars and the marker ``kinds``."""
    return [
        _bar_legend_entry("op ok", "read", lanes.BAR_HEIGHTS["get"]),
        _bar_legend_entry("op ok", "write", lanes.WRITE_HEIGHT),
        _bar_legend_entry("op unknown", "unknown", lanes.WRITE_HEIGHT),
        _bar_legend_entry("op fail", "fail", lanes.WRITE_HEIGHT),
        _legend_entry(svg.path(["M9 1.5l4 4.5l-4 4.5"], "turn"), "switched to another node"),
        *(_legend_entry(*lanes.legend_entry(kind)) for kind in kinds),
    ]

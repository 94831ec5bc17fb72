"""Anomalies are planted in hand-built histories, and every summary of the runs must show them."""

import re
from dataclasses import replace
from fractions import Fraction
from functools import cache
from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.analysis.headline.compose import build_answer, build_headline
from replication.analysis.metrics.lookup import combine_seeds, metric_value
from replication.checker.findings import Finding, Verdict
from replication.experiments.suite.report.statements import fill_text
from replication.plan.metrics import find_metric
from replication.report.charts.grid import Column, Row, build_grid, grid_chart
from replication.report.charts.metric_charts import bar_chart
from replication.report.documents.model import plain_text
from replication.report.documents.series import Run, Series
from replication.report.documents.tables import series_by_column, source_note
from replication.report.sections.differences import Difference
from replication.report.sections.metric_rows import metric_rows, named_values
from tests.support.harness.made_results import made_results
from tests.support.harness.own_setup import printed_table
from tests.support.histories import Script

KEPT = 4  # writes of each run that stay, and that a read sees


@cache
def planted(lost: int, stale: int) -> SideFindings:
    """Return the findings of a run with exactly these lost writes and stale reads."""
    script = Script()
    for number in range(KEPT + lost):
        key, start = f"k{number}", 100 * number
        write = script.write("c1", key, start, start + 1)
        if number >= KEPT:
            script.final(key)
            continue
        if number < stale:
            script.read("c2", key, start + 10, start + 11)
        else:
            script.read("c2", key, start + 10, start + 11, write)
        script.final(key, write)
    return analyse(script.history)


def series_of(sides: list[SideFindings]) -> Series:
    runs = [Run(replace(side, seed=seed), f"#{seed}", "") for seed, side in enumerate(sides)]
    return Series("leader", "Raft", simulated=runs)


def numbers(text: str) -> list[int]:
    return [*map(int, re.findall(r"\d+", text))]


def recount(counts: list[int]) -> list[int]:
    """Return the numbers that a summary must have: the worst count, and its frequency."""
    affected = len([count for count in counts if count > 0])
    return [max(counts), affected, len(counts)] if affected and len(counts) > 1 else [max(counts)]


@pytest.mark.long
@pytest.mark.parametrize("seed", range(20))
def test_every_summary_has_the_worst_run_and_the_number_of_runs_with_any(seed: int) -> None:
    rng = Random(seed)
    runs = rng.choice([1, 2, 3, 6, 11])
    lost, stale = ([rng.choice([0, 0, 0, 0, 1, 3]) for _ in range(runs)] for _ in range(2))
    sides = [*map(planted, lost, stale)]
    series, combined = series_of(sides), combine_seeds(sides)

    for metric, counts in ("lost-writes", lost), ("stale-reads", stale):
        expected = recount(counts)
        figure = series.figure(metric)
        assert sorted(numbers(plain_text(figure.with_interval()))) == sorted(expected)
        assert counts[figure.shown.run.side.seed] == max(counts)
        rows = metric_rows(*named_values([series], [metric]))
        assert numbers(" ".join(str(row.values[0]) for row in rows)) == expected
        template = f"[{{system}} had {{{metric}}}]."
        headline = build_headline(template, {"leader": combined})
        assert numbers(headline[headline.index("Raft had") :].partition(". ")[0]) == expected

        table = series_by_column([series], [("", metric)])
        chart = bar_chart("", [("", series, metric)])
        assert chart.as_table().note.count(source_note([series])) == 1
        grid = build_grid("", [Column("", metric)], [Row("", [series])], "")
        if not any(counts):
            assert plain_text(table.rows[0][1]) == grid.rows[0][1][0].value.text == "0"
            assert not chart.html
            continue
        for each in (grid_chart(grid).data, chart.data, table):
            assert numbers(" ".join(plain_text(value) for _, value in each.rows)) == expected
            assert ("worst run" in each.columns[1]) is (runs > 1)

    assert series.figure("stale-share").shown.value == Fraction(max(stale), KEPT)
    assert series.figure("findings.durability.violations").shown.value == max(lost)


@pytest.mark.parametrize(
    "template", ["", "[{system} lost {lost-writes} of {acknowledged-writes:write}]."]
)
def test_a_headline_takes_the_total_from_the_worst_run(template: str) -> None:
    combined = combine_seeds([planted(lost, 0) for lost in (0, 3, 0, 1, 0)])
    headline = build_answer(template, {"leader": combined})
    assert numbers(re.search(r"lost:? [^.]*", headline)[0]) == [3, KEPT + 3, 2, 5]


def test_a_suite_shows_a_rare_loss_in_its_text_and_its_terminal_table() -> None:
    columns = [{"title": "Lost", "metric": "lost-writes"}]
    summary = {"kind": "grid", "column": columns, "row": [{"of": ["e.a"], "label": "A"}]}
    results = made_results([0, 0, 9, 0, 2], summary=summary)
    assert numbers(plain_text(fill_text("{e.a.lost-writes}", results))) == [9, 5, 2]
    _, *lines = printed_table(results.suite.summary, results)
    assert numbers(" ".join(lines)) == [9, 2, 5]


@pytest.mark.parametrize(
    ("check", "count", "metric", "values", "worst"),
    [
        ("money", "left", "money-left", [1000, 1010, 970, 1000, 1000], 970),
        ("isolation", "levels_held", "isolation-level", [3, 3, 1], 1),
        ("elements", "duplicated", "findings.elements.counts.duplicated", [0, 2, 0], 2),
    ],
)
def test_other_anomalies_show_their_worst_run_too(
    check: str, count: str, metric: str, values: list[int], worst: int
) -> None:
    sides = []
    for value in values:
        finding: Finding = replace(planted(0, 0).findings["durability"], verdict=Verdict.VALID)
        finding.counts = {"initial": 1000, count: value}
        sides.append(replace(planted(0, 0), findings={check: finding}))
    assert metric_value(combine_seeds(sides), metric) == worst
    assert series_of(sides).figure(metric).shown.value == worst


def test_systems_are_not_called_the_same_if_one_pair_of_runs_differs_in_an_anomaly() -> None:
    pairs = [(0, 0)] * 11 + [(0, 5)]
    assert numbers(Difference(find_metric("lost-writes"), ("A", "B"), pairs).describe()) == [1, 12]

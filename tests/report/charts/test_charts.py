"""The diagrams of the HTML report: their content, labels and size limits."""

from dataclasses import replace
from random import Random
from xml.etree.ElementTree import Element, fromstring

import pytest

from replication.analysis.findings import RunFindings
from replication.analysis.records.data import VisibilityBin
from replication.report.charts import plot, run_timelines, svg
from replication.report.sections.visibility import confidence_interval, staleness_blocks
from tests.support import diagrams_sample as sample
from tests.support import reports


def render_html(run: RunFindings) -> str:
    return reports.html(run)


def first_diagram(text: str) -> Element:
    return next(item for item in reports.drawings(text) if item.get("class") == "figure")


def elements_with_class(drawing: Element, name: str) -> list[Element]:
    return [element for element in drawing.iter() if name in element.get("class", "").split()]


def test_a_failover_diagram_has_a_zoomed_election_panel() -> None:
    drawing = first_diagram(render_html(sample.leader_crash()))
    assert len(elements_with_class(drawing, "leads")) == 2  # in the window, and magnified
    messages = elements_with_class(drawing, "message")
    assert len(messages) == 3  # one for each vote, in the zoomed panel
    assert len([message for message in messages if "refused" in message.get("class", "")]) == 1
    assert len(elements_with_class(drawing, "turn")) == 1
    assert {element.get("class") for element in elements_with_class(drawing, "op")} == {
        "op ok", "op unknown", "op fail",
    }  # fmt: skip


@pytest.mark.long
def test_operations_beyond_the_axis_are_not_drawn() -> None:
    run = sample.leader_crash()
    picture_found = run.sides["leader"].failovers[0].picture
    assert picture_found is not None
    before = len(elements_with_class(first_diagram(render_html(run)), "op"))
    picture_found.operations += [sample.operation("c1", 50_000, 50_001)] * 3
    assert len(elements_with_class(first_diagram(render_html(run)), "op")) == before


def test_only_the_first_faults_are_drawn_and_the_others_are_counted() -> None:
    run = sample.leader_crash()
    failovers = run.sides["leader"].failovers
    failovers.append(replace(failovers[0], fault=2, picture=None))
    run.sides["leader"].faults.append(replace(run.sides["leader"].faults[0], number=2))
    assert "1 more fault not drawn." in render_html(run)


def test_a_mark_of_an_unknown_kind_is_still_drawn() -> None:
    text = render_html(sample.leader_crash())
    assert "other event" in text
    assert "unknown-kind description" in text


def test_every_mark_and_operation_has_a_tooltip() -> None:
    drawing = first_diagram(render_html(sample.leader_crash()))
    for name in ("mark", "op"):
        for element in elements_with_class(drawing, name):
            assert element.findtext("title"), element.attrib


def test_clients_with_fewest_errors_are_omitted_with_a_note() -> None:
    text = render_html(sample.leader_crash())
    drawing = first_diagram(text)
    names = {element.text for element in elements_with_class(drawing, "tick")}
    assert {"c1", "c2", "c3"} <= names
    assert "c29" not in names
    assert "13 more clients with fewer errors not shown" in text
    assert "only the first 29 of 900 operations shown" in text


def test_hostile_text_is_escaped_in_a_diagram() -> None:
    text = render_html(sample.leader_crash("</title><script>alert(1)</script>"))
    assert "<script>alert" not in text
    assert first_diagram(text) is not None


def test_html_and_markdown_both_show_prediction_and_split_brain() -> None:
    run = sample.leader_crash()
    text, markdown_text = render_html(run), reports.markdown(run).replace("\\", "")
    for phrase in (
        "detected after 335 ms on average, in 90 % of cases between 270 ms and 435 ms; "
        "elected after 354 ms.",
        "Each of 4 nodes has a timeout between 300 ms and 600 ms, "
        "so the first of them times out 360 ms",
        "The election adds 2 voting rounds, each estimated as the median write latency "
        "before the fault (9.00 ms).",
        "c1:7 and c2:9",
        "Standby lag and changes to synchronous replication",
    ):
        assert phrase in text
        assert phrase in markdown_text


def test_a_conflicting_key_is_drawn_across_clients_and_nodes() -> None:
    drawing = first_diagram(render_html(sample.conflicting_key()))
    names = {element.text for element in elements_with_class(drawing, "tick")}
    assert {"c1", "c2", "n1", "n2", "n5"} <= names
    labels = {element.text for element in elements_with_class(drawing, "mark-text")}
    assert {"1 earlier → A", "A → B", "{A B}"} <= labels
    assert len(elements_with_class(drawing, "served")) == 3
    assert len(elements_with_class(drawing, "replica-ring")) == 2


def test_html_and_markdown_both_show_the_timeline_of_a_key() -> None:
    run = sample.conflicting_key()
    text, markdown_text = render_html(run), reports.markdown(run).replace("\\", "")
    for phrase in (
        "Timeline of k7, the most affected key",
        "A = c1:1 (put ",
        "Chosen because c1 made a stale read here.",
        "hints stored (5), hints delivered (4), hints expired (1)",
        "of 4,321",
        "by cause: clock skew (2)",
    ):
        assert phrase in text, phrase
        assert phrase in markdown_text, phrase


def test_read_repair_and_failure_detector_counters_are_reported() -> None:
    run = sample.conflicting_key()
    run.sides["leaderless"].conflicts.repairs |= {
        "read_bytes": 2048, "digest_reads": 12, "digest_mismatches": 3, "hedged_reads": 7,
        "hedges_won": 2, "tombstones_purged": 9, "deletes_undone": 1, "taken_for_dead": 0,
        "false_suspicions": 4,
    }  # fmt: skip
    markdown_text = reports.markdown(run).replace("\\", "")
    for phrase in (
        "read bytes (2.00 KiB)",
        "digest reads (12), digest mismatches (3)",
        "tombstones purged (9), deletes undone (1)",
        "false suspicions (4)",
    ):
        assert phrase in markdown_text


def test_divergent_keys_are_drawn_over_time_with_the_fault() -> None:
    panels = reports.drawings(run_timelines.divergence_chart(sample.conflicting_key()).html)
    for panel, css in zip(panels, ("differing", "sibling"), strict=True):
        assert [line.get("class") for line in panel.iter("polyline")] == [f"line {css}"]
        assert elements_with_class(panel, "fault")
        assert elements_with_class(panel, "converged")


def test_a_hostile_value_is_escaped_in_a_space_time_diagram() -> None:
    text = render_html(sample.conflicting_key("</svg><script>alert(1)</script>"))
    assert "<script>alert" not in text


def test_the_reproduce_command_is_never_wrapped_in_a_narrow_terminal() -> None:
    run = sample.leader_crash()
    run.again = "replication simulate leader-crash --seed 7 " + "--set leader.raft.x=1 " * 9
    run.folder = "runs" + "/deep" * 30
    lines = reports.terminal(run, width=60, full=True).splitlines()
    assert f"Reproduce: {run.again.strip()}" in lines
    assert f"Report: {run.folder}/report.html" in lines


def test_measured_freshness_is_shown_with_its_prediction() -> None:
    run = sample.partial_quorums()
    text, markdown_text = render_html(run), reports.markdown(run).replace("\\", "")
    chart, *_ = staleness_blocks(run.sides["leaderless"])
    drawing = reports.drawings(chart.html)[-1]
    assert len([*drawing.iter("circle")]) == 2  # the last bin lies beyond the axis
    assert len(elements_with_class(drawing, "dash1")) == 1
    for phrase in (
        "R=1 and W=1 of N=3 replicas need not overlap",
        "differ by 0.84 percentage points",
        "sampling noise alone would account for 0.60 percentage points",
        "90.0 %",
    ):
        assert phrase in text, phrase
        assert phrase in markdown_text, phrase


def test_more_reads_give_a_narrower_confidence_interval() -> None:
    few, many = (VisibilityBin(0, 1, reads, reads // 2, None) for reads in (10, 10_000))
    assert confidence_interval(few) == pytest.approx((0.2366, 0.7634), abs=1e-4)  # Wilson, by hand
    assert confidence_interval(many) == pytest.approx((0.4902, 0.5098), abs=1e-4)
    assert confidence_interval(VisibilityBin(0, 1, 30, 30, None))[1] == pytest.approx(1.0)


@pytest.mark.parametrize("seed", range(50))
def test_no_annotation_covers_another_or_leaves_the_frame(seed: int) -> None:
    rng = Random(seed)
    starts = [rng.uniform(0, 10) for _ in range(rng.randint(1, 8))]
    items = [plot.Annotation(at, at, "x" * rng.randint(5, 40), "violation") for at in starts]
    drawing, _ = plot.annotations(plot.range_axis(0, 10, str), items)
    rows: dict[str, list[tuple[float, float]]] = {}
    for text in fromstring(drawing).iter("text"):
        left = float(text.get("x")[:-1]) * plot.NOMINAL_WIDTH / 100
        rows.setdefault(text.get("y"), []).append((left, left + svg.text_width(text.text, 12)))
    assert sum(map(len, rows.values())) == len(items)
    for spans in rows.values():
        edges = [0, *(edge for span in sorted(spans) for edge in span), plot.NOMINAL_WIDTH + 1]
        assert edges == sorted(edges)

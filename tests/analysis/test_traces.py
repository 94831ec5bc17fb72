"""The events that a scenario's ``trace`` prints are true of the run, whatever its seed."""

import re
from dataclasses import replace

import pytest
from click.testing import CliRunner

from replication.analysis.analyse import analyse, analyse_run
from replication.analysis.findings import findings_to_json
from replication.analysis.migration import findings_from_json
from replication.cli import main
from replication.errors import ConfigError
from replication.experiments.batch.runs import load_scenario
from replication.history.steps import Mechanism
from replication.plan.scenario import make_plan
from replication.plan.scenario_topics import TEXTBOOK_TOPICS
from replication.protocol import Family
from replication.report.documents.html import to_html
from replication.report.documents.terminal import blocks_to_text
from replication.report.outputs import markdown, summary_blocks
from replication.report.pages.run_report import for_display, run_report
from replication.report.storage.run_file import make_header
from replication.running.simulation.execute import simulate
from tests.support.oracles.printed_events import Recording, check_events, nodes_in, printed_events
from tests.support.pictures import browser_page

# For each textbook topic: the variant whose events its command shows, and how they end.
SHOWN = {
    "failover": ("leader-crash", [], "leader-replaced"),
    "split-brain": ("split-brain:fencing-off", [], "two-leaders"),
    "quorums": ("quorum-table:n3-w1-r1", [], "read-missed"),
    "w1": ("async-loses-writes:leaderless", ["w=1"], "write-lost"),
    "sloppy": ("sloppy-stale:sloppy", [], "fallback-missed"),
    "handoff": ("hinted-handoff:hints", [], "fallback-hint"),
    "merkle": ("outage-beyond-window:anti-entropy", [], "trees-compared"),
    "gossip": ("gossip-rounds:n100", [], "spread"),
    "multi-leader": ("several-leaders-conflict:last-write-wins", [], "discarded"),
}
OTHERS = {
    "raft-partition": ("split-brain:raft", [], "one-leader"),
    "primary-crash": ("leader-crash", ["cluster.leader=primary_backup"], "leader-replaced"),
    "three-nodes": ("leader-crash", ["cluster.nodes=3", "pre_vote=false"], "leader-replaced"),
    "drift": ("leader-crash", ["simulation.clock.drift_ppm=50000"], "leader-replaced"),
    "one-way": ("one-way-leader", ["trace=failover"], "leader-replaced"),
    "pause": ("leader-pause", ["trace=failover"], "leader-replaced"),
    "forwarding": ("leader-crash", ["cluster.leader=like:etcd"], "leader-replaced"),
    "many-hints": ("outage-beyond-window:hints-alone", ["trace=hinted-handoff"], "replica-hint"),
    "w3": ("async-loses-writes:leaderless", ["w=3"], "quorums-overlap"),
    "overlap": ("quorum-table:n3-w2-r2", [], "quorums-overlap"),
    "strict-hints": ("hinted-handoff:strict-hints", [], "replica-hint"),
    "no-hints": ("hinted-handoff:no-hints", [], "left-behind"),
    "ten-nodes": ("gossip-rounds:n10", ["run.duration=2s"], "spread"),
    "siblings": ("several-leaders-conflict:siblings", ["run.duration=2s"], "siblings"),
}
CASES = SHOWN | OTHERS


def run(name, overrides=(), seed=1):
    plan = make_plan(load_scenario(name, overrides), seed)
    family = Family(plan.trace.family)
    history = simulate(plan, family, closely=True, invariants=False).history
    findings = analyse_run(make_header(plan, {}, None, "simulate"), {family.value: history})
    return plan, history, findings


def summary_of(*runs):
    return blocks_to_text(summary_blocks(runs, width=80), 80)


def is_accepted(recording, events):
    try:
        check_events(recording, events)
    except AssertionError:
        return False
    return True


def checked_events(case, seed):
    name, overrides, outcome = CASES[case]
    plan, history, findings = run(name, overrides, seed)
    events = printed_events(summary_of(findings))
    trace = findings.sides[history.family].trace
    assert trace.outcome == outcome
    assert len(events) == len(trace.events)
    recording = Recording(plan, history, events)
    check_events(recording, events)
    return recording, events


@pytest.mark.long
@pytest.mark.core_cases(*(f"{case}-1" for case in SHOWN if case != "gossip"))
@pytest.mark.parametrize("seed", range(1, 11))
@pytest.mark.parametrize("case", SHOWN)
def test_every_printed_event_of_a_topic_is_in_the_recorded_messages_and_states(case, seed):
    _, events = checked_events(case, seed)
    assert 5 <= len(events) <= 12


@pytest.mark.long
@pytest.mark.core_cases("failover", "handoff", "no-hints", "ten-nodes", "siblings")
@pytest.mark.parametrize("case", [case for case in CASES if case != "gossip"])
def test_the_checker_accepts_the_events_but_no_other_node_or_time(case):
    recording, events = checked_events(case, 2)
    nodes = recording.history.nodes
    for position, (seconds, words) in enumerate(events):
        wrong = [(seconds + shift, words) for shift in (-0.005, 0.005)]
        for named in re.finditer(r"\bn\d+\b", words):
            absent = [node for node in nodes if node not in nodes_in(words)]
            other = (absent or [node for node in nodes if node != named[0]])[0]
            wrong.append((seconds, words[: named.start()] + other + words[named.end() :]))
        for event in wrong:
            changed = [*events[:position], event, *events[position + 1 :]]
            assert not is_accepted(recording, changed), event


@pytest.mark.long
@pytest.mark.parametrize("case", ["failover", "merkle"])
def test_observing_the_messages_does_not_change_the_run(case):
    plan, history, _ = run(SHOWN[case][0])
    family = Family(history.family)
    plain = simulate(replace(plan, trace=Mechanism.OFF), family, closely=True).history
    derived = "last_heartbeat", "write_resent", "hashes_differed"
    assert plain.operations == history.operations
    assert plain.events == [event for event in history.events if event.name not in derived]
    assert len(plain.events) < len(history.events)


@pytest.mark.long
@pytest.mark.core_cases("1")
@pytest.mark.parametrize("seed", range(1, 11))
def test_the_descent_of_a_merkle_tree_skips_subtrees_and_repeats_no_hash(seed):
    _, history, findings = run(SHOWN["merkle"][0], seed=seed)
    events = findings.sides[history.family].trace.events
    levels = [event.fields for event in events if event.kind == "hashes-differed"]
    assert all(fields["skipped_keys"] > 0 for fields in levels[1:])
    assert len({fields[name] for fields in levels for name in ("hash", "peer_hash")}) == 8


ISOLATED_NODE = """
trace = "quorums"
run = { duration = "3s", settle = "1s" }
fault = [{ kind = "partition", target = "n1", at = "1s", for = "1.5s" }]

[workload]
arrival = { kind = "open", rate = "30/s" }
keys = { count = 5 }
"""
LEVEL_ONE = 'workload.consistency.leaderless={get="one",put="one"}'
LEVEL_QUORUM = 'workload.consistency.leaderless={get="quorum",put="quorum"}'


@pytest.mark.long
@pytest.mark.parametrize(
    ("overrides", "r", "w"),
    [
        ([LEVEL_ONE], 1, 1),
        (["workload.replicas={get=1,put=2}"], 1, 2),
        (["r=1", "w=1", "workload.replicas={get=2,put=2}"], 2, 2),
        (["cluster.leaderless=like:cassandra", LEVEL_QUORUM], 2, 2),
    ],
)
def test_a_trace_has_the_quorums_of_its_requests_and_not_of_the_nodes(tmp_path, overrides, r, w):
    path = tmp_path / "levels.toml"
    path.write_text(ISOLATED_NODE)
    _, history, findings = run(path, overrides)
    trace = findings.sides[history.family].trace
    assert (history.promises.r, history.promises.w) != (r, w)
    assert (trace.facts["r"], trace.facts["w"]) == (r, w)
    assert trace.facts["must_overlap"] == (r + w > 3)
    assert [event.fields["quorum"] for event in trace.events if "quorum" in event.fields] == [w, r]


def test_every_textbook_command_asks_for_a_trace():
    names = {command.split()[0] for command in TEXTBOOK_TOPICS.values()}
    assert {name.partition(":")[0] for name, _, _ in SHOWN.values()} == {
        name.partition(":")[0] for name in names
    }
    assert all(load_scenario(name).plan.trace is not Mechanism.OFF for name in names)


@pytest.fixture(scope="module")
def handoffs():
    return [run(f"hinted-handoff:{name}") for name in ("no-hints", "strict-hints", "hints")]


def test_a_summary_of_variants_opens_with_the_one_that_shows_the_mechanism(handoffs):
    text = summary_of(*(findings for _, _, findings in handoffs))
    assert printed_events(text) == printed_events(summary_of(handoffs[2][2]))
    answer, _, explanation, *_ = (" ".join(part.split()) for part in text.split("\n\n"))
    assert "met. In Dynamo (hints), n2 kept the write as a hint for n1" in answer
    assert explanation.endswith(
        "With Dynamo (no-hints), n1 never got a write that it had missed; "
        "with Dynamo (strict-hints), the replica n4 kept the hint itself and delivered it."
    )


def test_markdown_html_and_stored_findings_have_the_same_events(handoffs):
    _, _, findings = handoffs[2]
    events = printed_events(summary_of(findings))
    assert printed_events(summary_of(findings_from_json(findings_to_json(findings)))) == events
    page = to_html(run_report(for_display(findings))).replace("&#34;", '"').replace("&#39;", "'")
    assert "Sequence diagram of hinted handoff" in page
    for text in (page, markdown([findings]), markdown([findings], full=True)):
        assert all(words in " ".join(text.replace("\\", "").split()) for _, words in events)


# Returns the columns, the labels and the times of the diagram that is shown, and the greatest
# distance in pixels from a label to the arrow or the dot of its step.
DIAGRAM = """() => {
    const shown = [...document.querySelectorAll(".trace-picture")].find(e => e.checkVisibility());
    const all = selector => [...shown.querySelectorAll(selector)];
    const gap = (a, b) => Math.hypot(
        Math.max(0, a.left - b.right, b.left - a.right),
        Math.max(0, a.top - b.bottom, b.top - a.bottom));
    const distances = all(".label").map(label => {
        const marks = label.matches(".news") ? ".happened" : ".arrow";
        return Math.min(...all(`${marks}[data-step="${label.dataset.step}"]`).map(
            mark => gap(label.getBoundingClientRect(), mark.getBoundingClientRect())));
    });
    const texts = [".column", ".label", ".tick"].map(name => all(name).map(e => e.textContent));
    return [texts, Math.max(...distances)];
}"""


@pytest.mark.long
@pytest.mark.needs("chromium")
def test_a_diagram_has_all_replicas_and_its_labels_at_their_arrows_also_on_a_phone(handoffs):
    _, history, findings = handoffs[2]
    events = findings.sides[history.family].trace.events
    [replicas] = (event.fields["replicas"] for event in events if event.kind == "write-sent")
    with browser_page(1280, 800) as page:
        page.set_content(to_html(run_report(for_display(findings))))
        wide, wide_distance = page.evaluate(DIAGRAM)
        page.set_viewport_size({"width": 390, "height": 800})
        narrow, narrow_distance = page.evaluate(DIAGRAM)
    assert all(wide)
    assert narrow == wide
    assert {*replicas} <= {*wide[0]}
    assert max(wide_distance, narrow_distance) < 15


def test_a_value_stays_text_in_the_diagram():
    _, _, findings = run("hinted-handoff:hints", ["workload.operation[3].value=<b>x</b>"])
    page = to_html(run_report(for_display(findings)))
    assert "&lt;b&gt;x&lt;/b&gt;" in page
    assert "<b>x</b>" not in page


def test_a_run_without_an_example_says_so():
    _, _, findings = run("hinted-handoff:hints", ["trace=gossip"])
    text = summary_of(findings)
    assert printed_events(text) == []
    assert "There is no trace, because the run has no clear example of an update" in text


@pytest.mark.parametrize(("name", "is_said"), [("hinted-handoff", False), ("mine", True)])
def test_only_a_users_own_scenario_says_that_real_processes_have_no_trace(handoffs, name, is_said):
    _, history, findings = handoffs[2]
    side = analyse(replace(history, simulated=False))
    text = summary_of(replace(findings, name=name, sides={history.family: side}))
    assert printed_events(text) == []
    assert ("only `replication simulate` records one" in text) == is_said


def test_an_unknown_mechanism_is_refused():
    with pytest.raises(ConfigError, match=r"trace.*hinted-handoff"):
        load_scenario("steady", ["trace=hinted-handof"])


@pytest.mark.long
def test_the_report_of_a_stored_run_has_its_events_again(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    command = ["simulate", "outage-beyond-window:anti-entropy", "--side", "leaderless"]
    events = printed_events(CliRunner().invoke(main, command).stdout)
    assert len(events) >= 5
    for options in ([], ["--fresh"]):
        assert printed_events(CliRunner().invoke(main, ["report", *options]).stdout) == events


@pytest.mark.long
@pytest.mark.parametrize(
    ("case", "words"),
    [("split-brain", "A network partition separates"), ("one-way", "A fault begins: one-way")],
)
def test_only_a_partition_in_both_directions_separates_the_nodes(case, words):
    _, events = checked_events(case, 1)
    assert events[0][1].startswith(words)

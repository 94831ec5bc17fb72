"""Every output filters one list of notes by priority, and has no note twice."""

from dataclasses import replace
from io import StringIO

import pytest
from rich.console import Console

from replication.analysis.findings import RunFindings
from replication.analysis.records.service import Leadership
from replication.checker.findings import Verdict
from replication.history import MachineReport
from replication.plan import client_policy
from replication.report import outputs
from replication.report.notes.collect import collect_notes
from replication.wording.notes import Note, Priority
from tests.support import findings_sample as sample
from tests.support import reports

NOTES = [Note(f"kind-{priority}", f"Marker-{priority}.", priority) for priority in Priority]


def printed(runs: list[RunFindings], **options: bool) -> str:
    stream = StringIO()
    outputs.print_runs(runs, Console(file=stream, width=80), **options)
    return " ".join(stream.getvalue().split())


def counts(text: str) -> list[int]:
    """Return how often a text has the warning, the explanation and the detail."""
    return [text.count(note.text) for note in NOTES]


def priorities(run: RunFindings, kind: str) -> list[Priority]:
    return [note.priority for note in collect_notes([run]) if note.kind == kind]


@pytest.mark.long
@pytest.mark.parametrize("seeds", [1, 3])
def test_each_output_has_the_notes_of_its_priorities_once(seeds: int) -> None:
    run = replace(sample.leader_crash(), scenario_notes=NOTES)
    runs = [replace(run, seed=seed) for seed in range(seeds)]
    assert counts(printed(runs, quiet=True)) == [1, 0, 0]
    assert counts(printed(runs)) == counts(outputs.markdown(runs)) == [1, 1, 0]
    assert counts(reports.html(*runs)) == [1, 1, 1]
    if seeds == 1:
        assert counts(printed(runs, full=True)) == counts(reports.markdown(run)) == [1, 1, 1]


@pytest.mark.parametrize("is_borne_out", [True, False])
def test_a_predicted_problem_is_a_warning_only_if_the_run_had_it(is_borne_out: bool) -> None:
    kinds = ("short-timeout", "short-election-timeout", "weak-fault")
    run = sample.leader_crash()
    run.scenario_notes = [Note(kind, kind, side="leader") for kind in kinds]
    side = run.sides["leader"]
    side.leadership = Leadership(elections=len(side.failovers) + is_borne_out)
    for group in side.availability.values():
        group.fail, group.unknown = 0, int(is_borne_out)
    side.faults = side.faults if is_borne_out else []
    expected = Priority.WARNING if is_borne_out else Priority.DETAIL
    assert [priorities(run, kind) for kind in kinds] == [[expected]] * len(kinds)


def test_a_note_on_a_side_that_did_not_run_is_dropped() -> None:
    run = replace(sample.leader_crash(), scenario_notes=[Note("own", "Text.", side="leader")])
    assert priorities(run, "own") == [Priority.WARNING]
    del run.sides["leader"]
    assert priorities(run, "own") == []


def test_a_fault_that_failed_with_one_seed_is_in_the_summary_of_all() -> None:
    runs = [replace(sample.leader_crash(), seed=seed) for seed in range(3)]
    runs[1].sides["leader"].faults[0].problem = "marker"
    assert printed(runs).count("marker") == 1


@pytest.mark.parametrize("answer", ["A headline in other words.", ""])
def test_what_the_headline_states_is_not_repeated_whatever_its_wording(answer: str) -> None:
    run = replace(sample.leader_crash(), answer=answer)
    run.sides["leader"].problems = ["first", "second"]
    run.sides["leaderless"].machine = MachineReport(0.85, 0.385)
    warnings = [note.text for note in collect_notes([run]) if note.is_warning]
    assert [any(word in text for text in warnings) for word in ("first", "second")] == [
        not answer,
        True,
    ]
    assert ("85.0 %" in printed([run])) == (not answer)


@pytest.mark.parametrize(
    ("metric", "first"),
    [("write-outage", Priority.EXPLANATION), ("stale-reads", Priority.DETAIL)],
)
def test_the_cause_of_failures_is_summarised_once_if_the_question_is_about_them(
    metric: str, first: Priority
) -> None:
    run = replace(sample.leader_crash(), answer_form=f"[{{system}}: {{{metric}}}].")
    run.sides["leaderless"].causes = ["no quorum."]
    notes = collect_notes([replace(run, name=f"demo:{name}") for name in "ab"])
    assert [note.priority for note in notes if note.kind == "cause"] == [first, Priority.DETAIL]


@pytest.mark.parametrize(
    ("subject", "priority"),
    [
        (client_policy.TRANSACTIONS, Priority.EXPLANATION),
        (client_policy.REFUSED_REQUESTS, Priority.DETAIL),
    ],
)
def test_only_some_differences_of_clients_are_summarised(subject: str, priority: Priority) -> None:
    run = sample.leader_crash()
    for family, side in run.sides.items():
        side.client_policy = {subject: family}
    assert priorities(run, "client-policy") == [priority]


def test_a_shared_machine_is_summarised_if_the_table_has_a_latency() -> None:
    run = replace(sample.leader_crash(), measures=["write-outage", "write-p50"])
    run.sides["leader"].machine.concurrent_with = ["Dynamo"]
    assert priorities(run, "shared-machine") == [Priority.EXPLANATION]


@pytest.mark.long
@pytest.mark.parametrize("verdict", Verdict)
def test_the_note_of_a_check_is_in_the_full_output_once(verdict: Verdict) -> None:
    run = sample.leader_crash()
    finding = run.sides["leader"].findings["linearizability"]
    finding.verdict, finding.coverage.notes = verdict, ["marker"]
    assert printed([run], full=True).count("marker") == 1

"""The findings of earlier releases open with true figures, or with unknown ones."""

import json
from dataclasses import asdict
from pathlib import Path
from shutil import copytree, rmtree

import msgspec
import pytest

from replication import api
from replication.analysis.findings import RunFindings
from replication.analysis.migration import findings_from_json
from replication.analysis.records.guarantees import Condition, Guarantee
from replication.analysis.request_counts import (
    KINDS,
    WHOLE_RUN,
    Part,
    counts_in_part,
    counts_in_run,
)
from replication.report.documents.figures import Absence
from replication.report.labels.verdicts import describe_kept_guarantees
from replication.report.storage.run_directory import read_findings
from tests.support import reports
from tests.support.earlier import EARLIER, FIRST, RELEASE_0_11, releases_with
from tests.support.harness.small_suite import invoke

BEFORE_REQUESTS = EARLIER / "f0377ba9"  # 0.10.0, the last release that counted only operations
# simulate conflicts one-key.toml --section main --side leader --seed 1, with 90 % updates of a key
CONFLICTS = BEFORE_REQUESTS / "conflicts"
RUNS = [*(release / "run" for release in releases_with("run")), *sorted(CONFLICTS.glob("2*"))]


def edited(release: Path, **changes: object) -> RunFindings:
    """Return the findings of a sample, with other values in the JSON object of its leader side."""
    record = json.loads((release / "run/findings.json").read_bytes())
    for name, change in changes.items():
        side = record["sides"]["leader"]
        side[name] = side[name] | change if isinstance(change, dict) else change
    return findings_from_json(json.dumps(record))


@pytest.mark.long
@pytest.mark.parametrize("folder", RUNS, ids=lambda run: f"{run.parent.name}/{run.name}")
def test_each_known_figure_is_that_of_a_new_analysis(folder: Path) -> None:
    analysed = api.check_run(folder).sides
    for family, side in read_findings(folder).sides.items():
        assert counts_in_run(side, "writes").count > 0
        parts = [WHOLE_RUN, *map(Part, side.phases)]
        parts += (Part(is_isolated=impact.is_isolated) for impact in side.partition_impacts)
        for part, kind in ((part, kind) for part in parts for kind in KINDS):
            old, new = (counts_in_part(each, kind, part) for each in (side, analysed[family]))
            if not old.is_known:
                continue
            names = ["count", "failed", "given_up", "slow", "retried"]
            known = {name: getattr(old, name) for name in names + ["late"] * bool(side.phases)}
            known |= asdict(old.latency) if old.latency else {}
            true = {name: getattr(new, name) for name in [*names, "late"]} | asdict(new.latency)
            known = {name: value for name, value in known.items() if value is not None}
            assert known == pytest.approx({name: true[name] for name in known}), (part, kind)


def test_todays_findings_are_not_changed() -> None:
    stored = (EARLIER / "findings-4.json").read_text(encoding="utf-8")
    assert findings_from_json(stored) == msgspec.json.decode(stored, type=RunFindings)


def test_findings_that_counted_operations_too_keep_their_requests() -> None:
    stored = json.loads((RELEASE_0_11 / "run/findings.json").read_bytes())["sides"]["leader"]
    side = read_findings(RELEASE_0_11 / "run").sides["leader"]
    for group, old in zip(
        [side.requests, *side.phases], [stored["requests"], *stored["phases"]], strict=True
    ):
        for kind in KINDS:
            outcomes = asdict(getattr(group, kind).outcomes)
            assert outcomes["latency"] == old[kind]["latency"]
            for name in ("count", "failed", "given_up", "successes", "late", "retried"):
                assert outcomes[name] == old[kind]["outcomes"][name]
    assert side.requests.reads.keys_read == side.staleness.judged > 0


def test_updates_that_were_given_up_are_told_from_those_that_failed() -> None:
    """The numbers are those of a new analysis. Of the 928 writes, 723 were refused."""
    [side] = read_findings(BEFORE_REQUESTS / "given-up").sides.values()
    counts = counts_in_run(side, "writes")
    assert (counts.count, counts.failed, counts.given_up) == (202, 103, 11)
    assert counts.latency is None
    assert not counts_in_part(side, "writes", Part(side.phases[1])).is_known


def test_what_the_findings_cannot_tell_is_shown_as_unknown() -> None:
    """Its updates ended with refusals and with errors, and its reads include those of updates."""
    run = read_findings(BEFORE_REQUESTS / "given-up-or-failed")
    [side] = run.sides.values()
    assert not any(counts_in_part(side, kind, WHOLE_RUN).is_known for kind in KINDS)
    printed = invoke("report", BEFORE_REQUESTS / "given-up-or-failed", "--full").stdout
    cells = [line.split()[-1] for line in printed.splitlines() if line.startswith("  writes fail")]
    assert {*cells} == {Absence.UNKNOWN}
    assert "no request failed" not in printed


def test_the_requests_of_a_run_with_transactions_are_unknown() -> None:
    durability = json.loads((FIRST / "run/findings.json").read_bytes())["sides"]["leader"]
    run = edited(BEFORE_REQUESTS, findings={"isolation": durability["findings"]["durability"]})
    assert [counts_in_run(side, "writes").is_known for side in run.sides.values()] == [False, True]


def test_a_retried_write_of_a_conflict_report_is_not_given_up() -> None:
    sides = (read_findings(run).sides["leader"] for run in CONFLICTS.glob("2*"))
    counts = [counts_in_run(side, "writes") for side in sides]
    assert {(202, 0, 0), (202, 55, 0)} <= {(c.count, c.failed, c.given_up) for c in counts}


def test_a_guarantee_whose_condition_was_not_stored_is_not_unconditional() -> None:
    side = read_findings(min(CONFLICTS.glob("2*"))).sides["leader"]
    for guarantee in (side.guarantees.durability, side.guarantees.freshness):
        assert guarantee == Guarantee((Condition.UNRECORDED,))


@pytest.mark.long
def test_fresh_keeps_the_reports_of_a_run_that_has_lost_a_history(tmp_path: Path) -> None:
    folder = copytree(RELEASE_0_11 / "run", tmp_path / "run")
    rmtree(folder / "leaderless")
    result = invoke("report", folder, "--fresh")
    assert (result.exit_code, "leaderless" in result.stderr) == (2, True)
    assert [*read_findings(folder).sides] == ["leader", "leaderless"]


def test_properties_are_recovered_from_the_stored_text() -> None:
    fault = {"number": 1, "kind": "disk", "planned_ns": 0, "injected_ns": None, "healed_ns": None}
    fault |= {"words": "cut the power of n1", "problem": "its event did not happen: it waited"}
    standby = {"at_ns": 0, "node": "n1", "words": "waits for no standby from now on: timeout"}
    run = edited(FIRST, configuration="lease reads", faults=[fault], standbys=[standby])
    side = run.sides["leader"]
    assert side.lease_reads is side.standbys[0].asynchronous is True
    assert side.faults[0].power_loss is side.faults[0].untriggered is True


def test_a_fault_without_a_schedule_names_the_node_of_each_side() -> None:
    [fault] = json.loads((FIRST / "run/findings.json").read_bytes())["sides"]["leader"]["faults"]
    run = edited(FIRST, faults=[fault | {"nodes": ["n9"]}])
    faults = reports.setup_of(run)["Faults"]
    assert all(f"{side.faults[0].label} with {side.title}" in faults for side in run.sides.values())


def test_a_side_with_stale_reads_is_not_credited_with_fresh_ones() -> None:
    record = json.loads((FIRST / "run/findings.json").read_bytes())["sides"]["leaderless"]
    findings = dict.fromkeys(
        record["findings"], record["findings"]["freshness"] | {"promised": False}
    )
    findings["freshness"] = record["findings"]["freshness"] | {"verdict": "valid", "promised": True}
    for stale, is_credited in ((0, True), (13, False)):
        run = edited(FIRST, findings=findings, staleness={"stale": stale})
        del run.sides["leaderless"]
        assert bool([*describe_kept_guarantees([run, run])]) is is_credited

"""The session guarantees require all earlier writes, because the latest need not replace them.

``CHECKER_SEED`` sets the seed of the random histories, and ``-s`` prints their verdicts.
"""

import os
from collections import Counter
from random import Random

import pytest

from replication.analysis.checks import sessions
from replication.analysis.checks.lineage import Lineage
from replication.checker.findings import Finding, Verdict
from replication.checker.view import View
from replication.history import History
from tests.support.histories import DELETE, FAIL, GET, LAST_WRITE_WINS, OK, PUT, UNKNOWN, Script
from tests.support.levels import quick_and_long
from tests.support.oracles.session_guarantees import GUARANTEES, Step, check_reads, random_steps

SEED = int(os.environ.get("CHECKER_SEED", "1"))
QUICK_SIZE = 20  # too few histories to be sure of both verdicts with any seed
KINDS = {"read": GET, "put": PUT, "delete": DELETE}


def check_sessions(history: History) -> dict[str, Finding]:
    view = View(history)
    return {check.name: check.judge(view) for check in sessions.CHECKS}


def violations(script: Script) -> dict[str, int]:
    findings = check_sessions(script.history)
    return {name: finding.violations for name, finding in findings.items() if finding.violations}


def to_history(steps: list[Step]) -> History:
    script, ids = Script(register=False), dict[Step, str]()
    for step in steps:
        place = step.client, step.key, step.start, step.end
        versions = [ids[write] for write in step.versions]
        if step.kind == "read":
            script.read(*place, *versions, outcome=OK if step.is_acknowledged else FAIL)
        else:
            outcome = OK if step.is_acknowledged else UNKNOWN
            ids[step] = script.write(*place, KINDS[step.kind], based_on=versions, outcome=outcome)
    return script.history


@quick_and_long(QUICK_SIZE, 1_000)
def test_the_checks_agree_with_brute_force_on_every_read(size: int) -> None:
    rng, verdicts = Random(SEED), {name: Counter[str]() for name in GUARANTEES}
    for _ in range(size):
        steps = random_steps(rng)
        findings = check_sessions(to_history(steps))
        has_enough_answers = 2 * sum(step.is_acknowledged for step in steps) >= len(steps)
        for name, reads in check_reads(steps).items():
            finding, violated = findings[name], sum(reads.values())
            assert (finding.violations, finding.coverage.judged) == (violated, len(reads)), name
            unviolated = Verdict.VALID if reads and has_enough_answers else Verdict.UNKNOWN
            expected = Verdict.VIOLATED if violated else unviolated
            assert finding.verdict is expected, name
            verdicts[name][expected.value] += 1
    for name, counts in verdicts.items():
        print(name, dict(sorted(counts.items())))
        assert min(counts["valid"], counts["violated"]) >= (size - QUICK_SIZE) // 10, (name, counts)


def test_a_clients_latest_write_does_not_stand_for_its_earlier_sibling() -> None:
    script = Script(register=False)
    script.write("c1", "cart", 0, 1)
    latest = script.write("c1", "cart", 2, 3)
    note = script.write("c1", "note", 4, 5)
    script.read("c1", "cart", 6, 7, latest)
    script.read("c2", "note", 6, 7, note)
    script.read("c2", "cart", 8, 9, latest)
    assert violations(script) == {"read-your-writes": 1, "monotonic-writes": 2}


def test_a_clients_latest_read_does_not_stand_for_its_earlier_reads() -> None:
    script = Script(register=False)
    first, second = script.write("c1", "cart", 0, 1), script.write("c2", "cart", 0, 1)
    script.read("c3", "cart", 2, 3, first)
    script.read("c3", "cart", 4, 5, second)
    script.read("c3", "cart", 6, 7, second)
    note = script.write("c3", "note", 8, 9)
    script.read("c4", "note", 10, 11, note)
    script.read("c4", "cart", 12, 13, second)
    assert violations(script) == {"monotonic-reads": 2, "writes-follow-reads": 1}


def test_the_read_that_first_shows_a_write_must_reflect_what_preceded_it() -> None:
    script = Script(register=False)
    other = script.write("c2", "k", 0, 1)
    script.read("c1", "k", 2, 3, other)
    script.write("c1", "k", 4, 5)
    script.read("c3", "k", 8, 9, script.write("c1", "k", 6, 7))
    assert violations(script) == {"monotonic-writes": 1, "writes-follow-reads": 1}
    [witness] = check_sessions(script.history)["monotonic-writes"].witnesses
    assert witness.operations == [2, 3, 4]
    assert witness.words.endswith(
        "although c1 had written c1:1 (put 'vc1:1') before it wrote c1:2 (put 'vc1:2')."
    )


def test_a_clients_latest_write_does_not_stand_for_one_with_a_higher_timestamp() -> None:
    script = Script(register=False, promises=LAST_WRITE_WINS)
    ahead, behind = script.write("c1", "k", 0, 1), script.write("c1", "k", 2, 3)
    other = script.write("c2", "k", 4, 5)
    reads = ("c3", ahead, 30), ("c4", behind, 10), ("c1", other, 20)
    for client, write_id, timestamp_ns in reads:
        script.read(client, "k", 6, 7, write_id).seen[0].timestamp_ns = timestamp_ns
    assert violations(script)["read-your-writes"] == 1


def blind_writes_that_another_client_merges(rounds: int) -> Script:
    """Return a history in which every read is stale, because the first write was lost."""
    script, merged = Script(register=False), list[str]()
    script.write("c3", "k", 0, 1)
    for number in range(1, rounds + 1):
        now = 10 * number
        siblings = [*merged[-1:], script.write("c1", "k", now, now + 1)]
        script.read("c2", "k", now + 2, now + 3, *siblings)
        merged.append(script.write("c2", "k", now + 4, now + 5, based_on=siblings))
        script.read("c1", "k", now + 6, now + 7, merged[-1])
    return script


def test_a_write_that_only_replaced_required_writes_is_not_required_itself() -> None:
    script = blind_writes_that_another_client_merges(8)
    own = [write.write_id or "" for write in script.history.operations[1::4]]
    note = script.write("c1", "note", 100, 101)
    script.read("c4", "note", 102, 103, note)
    script.read("c4", "k", 104, 105, *own)
    assert "monotonic-writes" not in violations(script)
    script.read("c4", "k", 106, 107, *own[1:])
    assert violations(script)["monotonic-writes"] == 1


def test_the_work_grows_linearly_with_blind_writes_and_stale_reads(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    calls, descends_from = Counter[int](), Lineage.descends_from
    for rounds in (40, 160):

        def counted(*arguments, rounds=rounds):
            calls[rounds] += 1
            return descends_from(*arguments)

        monkeypatch.setattr(Lineage, "descends_from", counted)
        assert violations(blind_writes_that_another_client_merges(rounds)) == {}
    assert calls[160] < 5 * calls[40]

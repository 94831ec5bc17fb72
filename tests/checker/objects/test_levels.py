"""Weaker consistency levels of non-linearizable histories, against a brute-force oracle."""

from collections import Counter
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from replication.checker.findings import Verdict
from replication.checker.linearizability.models import NO_RESULT
from replication.checker.objects.calls import Call, CallHistory
from replication.checker.objects.levels import (
    CAUSAL,
    CONVERGENCE,
    SEQUENTIAL,
    SESSIONS,
    check_weaker_levels,
)
from replication.cli import main
from replication.history import Outcome
from tests.support.call_checks import check_calls
from tests.support.oracles.consistency_levels import (
    has_valid_order,
    precedes_in_real_time,
    precedes_in_session,
    random_calls,
    violated_levels,
)

VALID, VIOLATED, UNKNOWN = Verdict.VALID, Verdict.VIOLATED, Verdict.UNKNOWN


def compare_with_oracle(model: str, amount: int, seed: int) -> Counter[tuple[Verdict, ...]]:
    """Compare ``amount`` histories with the definitions; count each combination of verdicts."""
    rng, counts = Random(seed), Counter[tuple[Verdict, ...]]()
    for _ in range(amount):
        calls = random_calls(rng, model)
        if not any(call.is_completed_read for call in calls):
            continue
        linearizable, sequential = (
            has_valid_order(calls, model, relation)
            for relation in (precedes_in_real_time, precedes_in_session)
        )
        missed = {*violated_levels(calls, model)}
        assert (check_calls(CallHistory(calls), model, None).verdict is VALID) is linearizable, (
            calls
        )
        found = check_weaker_levels(
            calls, model, dict.fromkeys(call.key for call in calls)
        ).verdicts
        assert found[SEQUENTIAL] is not (VIOLATED if sequential else VALID), calls
        assert (found[CAUSAL] is VALID) is not missed, calls
        assert found[SESSIONS] is (VIOLATED if "session" in missed else VALID), calls
        ladder = (found[SESSIONS], found[CAUSAL], found[SEQUENTIAL])
        if VIOLATED in ladder:
            assert {*ladder[ladder.index(VIOLATED) :]} == {VIOLATED}, calls
        assert not linearizable or VIOLATED not in found.values(), calls
        counts[ladder] += 1
    return counts


@pytest.mark.long
@pytest.mark.parametrize("model", ["register", "set", "append"])
def test_no_level_holds_where_a_weaker_one_fails(model: str) -> None:
    counts = compare_with_oracle(model, 300, 1)
    assert counts[VALID, VALID, VALID] > 50, counts
    assert counts[VIOLATED, VIOLATED, VIOLATED] > 20, counts


@pytest.mark.extended
@pytest.mark.parametrize("model", ["register", "set", "append"])
def test_no_level_holds_where_a_weaker_one_fails_in_many(model: str) -> None:
    counts = compare_with_oracle(model, 7_000, 2)
    assert counts[VALID, VALID, VIOLATED] > 5, counts


HEADER = "client,op,key,value,start,end\n"
STALE = (
    HEADER + "a,write,x,1,1,2\na,write,x,2,3,4\nb,read,x,1,5,6\nb,read,x,2,7,8\nc,read,x,2,7,8\n"
)
DIVERGED = STALE.replace("c,read,x,2", "c,read,x,1")


@pytest.mark.parametrize(
    ("text", "level", "code", "first"),
    [
        (STALE, None, 1, "✘ FAIL  Linearizable as register: process b read 1 from"),
        (STALE, SEQUENTIAL, 0, "✔ PASS  Sequential as register: every read satisfies this level"),
        (STALE, CONVERGENCE, 0, "✔ PASS  Convergence as register"),
        (
            DIVERGED,
            CONVERGENCE,
            1,
            "✘ FAIL  Convergence as register: After all writes had ended",
        ),
        (DIVERGED, SEQUENTIAL, 0, "✔ PASS  Sequential as register"),
        (STALE, "serializable", 2, "--level serializable does not apply to single operations"),
    ],
)
def test_the_level_option_decides_the_verdict(
    text: str, level: str | None, code: int, first: str, tmp_path: Path
) -> None:
    path = tmp_path / "operations.csv"
    path.write_text(text)
    options = [] if level is None else ["--level", level]
    result = CliRunner().invoke(main, ["check", str(path), *options])
    assert result.exit_code == code
    assert result.output.removeprefix(f"{path}: ").startswith(first)
    if code < 2:
        assert "✔ session guarantees ✔ causal ✔ sequential ✘ linearizable" in result.output


def test_weaker_levels_are_unknown_if_reads_do_not_identify_their_writes() -> None:
    calls = [
        Call("a", "write", 1, NO_RESULT, None, 0, 1, Outcome.OK, 1),
        Call("a", "write", 2, NO_RESULT, None, 2, 3, Outcome.OK, 2),
        Call("a", "write", 1, NO_RESULT, None, 4, 5, Outcome.OK, 3),
        Call("b", "read", None, 2, None, 6, 7, Outcome.OK, 4),
    ]
    finding = check_calls(CallHistory(calls), None, None)
    assert finding.verdict is VIOLATED
    assert "weaker levels cannot be checked: some values were written more than once" in (
        finding.coverage.notes
    )
    assert check_calls(CallHistory(calls), None, None, level=CAUSAL).verdict is UNKNOWN

"""A verdict names what was checked."""

from dataclasses import replace

import pytest

from replication.checker.findings import Verdict
from replication.report.labels.verdicts import (
    describe_kept_guarantees,
    describe_side_verdict,
    describe_verdict,
    state_verdict,
)
from replication.report.outputs import markdown
from tests.support import findings_sample as sample


def run_with(*promised, violated=(), name="demo"):
    """Return a run of Raft alone that guarantees these checks."""
    run = replace(sample.leader_crash(), name=name)
    side = run.sides["leader"]
    side.findings = {}
    for check in (*promised, "not-guaranteed"):
        verdict = Verdict.VIOLATED if check in violated else Verdict.VALID
        side.findings[check] = sample.finding(
            check, check, "2 keys differ", promised=check in promised, verdict=verdict
        )
    side.verdict = Verdict.VIOLATED if violated else Verdict.VALID
    return replace(run, sides={"leader": side}, answer="An answer.")


def clause(run):
    return describe_side_verdict(run.sides["leader"])


@pytest.mark.parametrize(
    ("promised", "named"),
    [
        (["durability", "convergence"], "durability and convergence"),
        (["linearizability", "causal", "freshness", "monotonic-reads"], "linearizability"),
        (["causal", "read-your-writes", "freshness"], "causal consistency and no stale reads"),
    ],
)
def test_the_guarantees_are_named_unless_a_stronger_one_implies_them(promised, named):
    assert clause(run_with(*promised)) == f"Raft met its guarantees ({named})"


@pytest.mark.parametrize(
    ("violated", "text"),
    [
        (["durability"], "violated its guarantees (durability)"),
        (["convergence"], "did not recover (2 keys differ)"),
        (
            ["durability", "convergence"],
            "violated its guarantees (durability) and did not recover (2 keys differ)",
        ),
    ],
)
def test_a_cluster_that_did_not_recover_has_not_violated_convergence(violated, text):
    assert clause(run_with("durability", "convergence", violated=violated)) == f"Raft {text}"


def test_lost_writes_are_named_next_to_guarantees_that_allow_them():
    run = run_with("convergence")
    run.sides["leader"].conflicts.lost_count = 3
    for text in clause(run), *describe_kept_guarantees([run]):
        assert "allow lost writes" in text


def test_variants_are_credited_only_with_the_guarantees_that_all_of_them_have():
    runs = [
        run_with("durability", "freshness", name="demo:a"),
        run_with("durability", name="demo:b"),
    ]
    assert [*describe_kept_guarantees(runs)] == [
        "Raft met its guarantees (in every variant, durability)."
    ]


def test_one_seed_with_a_violation_is_enough_to_withhold_the_sentence():
    runs = [run_with("durability"), run_with("durability", violated=["durability"])]
    assert [*describe_kept_guarantees(runs)] == []


@pytest.mark.parametrize("answer", ["", "An answer."])
@pytest.mark.parametrize("has_expectations", [False, True])
def test_the_shared_summary_names_the_guarantees_once(answer, has_expectations):
    run = replace(run_with("durability"), answer=answer, answer_form=answer)
    if not has_expectations:
        run.expectations = []
    assert markdown([run]).count("met its guarantees (durability)") == 1


def test_a_weaker_guarantee_is_named_in_place_of_the_property():
    full, weaker = (run_with("freshness", "durability", name=f"demo:{name}") for name in "ab")
    weaker.sides["leader"].findings["freshness"].weaker_guarantee = "fresh reads in a region"
    assert clause(weaker) == "Raft met its guarantees (fresh reads in a region and durability)"
    assert [*describe_kept_guarantees([full, weaker])] == [
        "Raft met its guarantees (in every variant, durability)."
    ]


def test_without_guarantees_the_verdict_says_what_any_seed_showed():
    lucky, lossy = (replace(run_with(), expectations=[], verdict=Verdict.UNKNOWN) for _ in range(2))
    lossy.sides["leader"].conflicts.lost_count = 154
    assert describe_verdict(lucky).startswith("The run counted no lost or stale data with Raft")
    assert describe_verdict(lossy).startswith("The run showed lost writes, which Raft permits.")
    assert "The runs showed lost writes, which Raft permits." in " ".join(
        state_verdict([lucky, lossy])
    )

"""The published figures treat each execution of a suite as one sample."""

from fractions import Fraction
from random import Random

import pytest

from tests.support.harness.made_results import made_results, made_runs
from tests.support.published import pool, stored_estimate


def executions_with(values: list[list[int]]) -> list:
    executions = [made_results() for _ in values]
    for number, (execution, own) in enumerate(zip(executions, values, strict=True)):
        execution.series["e.a"].measured = made_runs(own, first_seed=100 * number)
    return executions


@pytest.mark.parametrize("seed", range(5))
def test_the_interval_of_five_executions_spans_their_medians(seed: int) -> None:
    rng = Random(seed)
    speeds = rng.sample(range(20, 90, 10), 5)
    values = [[speed + rng.randrange(5) for _ in range(rng.choice([1, 5, 9]))] for speed in speeds]
    low, _, middle, _, high = sorted(sorted(own)[len(own) // 2] for own in values)
    stored = {
        "commands": [""] * len(values),
        "values": {"e.a.messages": [dict(enumerate(own)) for own in values]},
    }

    figure = pool(executions_with(values)).series["e.a"].figure("messages")

    assert figure.estimate == stored_estimate(stored, "e.a.messages")
    printed = [figure.estimate.value, *figure.estimate.spread.split(" to ")]
    assert [*map(Fraction, printed)] == [middle, low, high]


def test_the_runs_of_two_executions_give_no_interval_but_show_every_anomaly() -> None:
    series = pool(executions_with([[0, 0, 0, 0, 7], [0] * 5])).series["e.a"]
    assert not series.figure("messages").estimate.spread
    lost = series.figure("lost-writes")
    assert (lost.shown.value, lost.worst.affected, lost.worst.runs) == (7, 1, 10)

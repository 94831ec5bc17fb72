"""Each question of an experiment shows its lesson, and without the named cause the effect is gone.

A range includes its ends. Durations are in milliseconds.
"""

from collections.abc import Iterator
from functools import lru_cache
from math import inf
from typing import NamedTuple

import pytest

from replication.analysis.analyse import analyse, judge
from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.metrics.lookup import longest_possible_outage, metric_value
from replication.experiments.batch.runs import load_scenario
from replication.lab.definition.catalogue import Lab, Question, Task
from replication.lab.questions.experiments import with_scenario_path
from replication.plan.metrics import unit_ns
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate_both
from tests.support.labs import LABS

Range = tuple[float, float]
ZERO, SOME, ALL, NEARLY_ALL = (0, 0), (1, inf), (1, 1), (0.98, 1)
NO_FAULTS = ("run.control=true",)
READ_FIRST = ("workload.read_before_write=true",)
ONE_REGION = ('cluster.regions=["us-east"]',)
NO_LAG = ('fault=[{ kind = "kill", target = "n5", at = "2.5s" }]',)
NO_CRASH = ('fault[2]={ kind = "jitter", target = "all", at = "4.9s", jitter = "1us" }',)


class Lesson(NamedTuple):
    """The range of an answer, and its range if ``without_cause`` overrides the scenario."""

    answer: Range
    without_cause: tuple[str, ...] = ()
    control: Range = ZERO


WAN = Lesson((60, 250), ONE_REGION, (0, 5))
LESSONS = {
    "raft-outage": Lesson((250, 2000), NO_FAULTS),
    "dynamo-outage": Lesson(ZERO),
    "dynamo-p99": Lesson((0, 50)),
    "raft-acknowledged": Lesson(SOME),
    "dynamo-acknowledged": Lesson(SOME),
    "raft-lost": Lesson(ZERO),
    "dynamo-lost": Lesson(ZERO),
    "raft-order": Lesson(ZERO),
    # Concurrent writes remain, and they become siblings too.
    "dynamo-order": Lesson((300, inf), READ_FIRST, (0, 60)),
    "proof": Lesson(SOME),
    "lost-async": Lesson(SOME, NO_FAULTS),
    "lost-semi-sync": Lesson(ZERO),
    "outage-sync": Lesson((2500, 4000), ("leader.primary_backup.mode=semi_sync",), (0, 1000)),
    # A replica also lags by a fraction of a millisecond without any fault.
    "stale-n3-w1-r1": Lesson((10, inf), NO_LAG, (0, 2)),
    "stale-n3-w2-r1": Lesson((3, inf), NO_LAG, (0, 1)),
    "stale-n3-w2-r2": Lesson(ZERO),
    "stale-n3-w3-r1": Lesson(ZERO),
    "stale-n3-w1-r3": Lesson(ZERO),
    "stale-n5-w3-r3": Lesson(ZERO),
    # n5 stores three keys in five, and is down for half of the run.
    "writes-n3-w3-r1": Lesson((0.63, 0.77), NO_CRASH, ALL),
    "reads-n3-w3-r1": Lesson(NEARLY_ALL),
    "writes-n3-w1-r3": Lesson(NEARLY_ALL),
    "reads-n3-w1-r3": Lesson((0.63, 0.77), NO_CRASH, ALL),
    "writes-n5-w3-r3": Lesson(NEARLY_ALL),
    "reads-n5-w3-r3": Lesson(NEARLY_ALL),
    "stale-sloppy": Lesson(SOME, NO_FAULTS),
    "stale-strict": Lesson(ZERO),
    "writes-strict": Lesson((0.5, 0.92), NO_FAULTS, ALL),
    "raft-far": WAN,
    "dynamo-far": WAN,
    "raft-far-read": WAN,
    "dynamo-far-read": WAN,
    "raft-down": Lesson((1800, 4000), NO_FAULTS),
    "raft-down-writes": Lesson((0, 0.05), NO_FAULTS, ALL),
    "strict-down-writes": Lesson((0, 0.6), NO_FAULTS, ALL),
    "sloppy-down-writes": Lesson((0.6, 1), NO_FAULTS, ALL),
    "seats-choice-outage": Lesson((250, 2000), NO_FAULTS),
    "seats-choice-p99": Lesson((100, inf), NO_FAULTS, (0, 10)),
    "carts-choice-outage": Lesson((0, 1000)),
    "carts-choice-p99": Lesson((100, inf), NO_FAULTS, (0, 10)),
}


def measured_questions() -> Iterator[tuple[str, tuple[Lab, Question]]]:
    """Yield the questions by name. ``test_choices.py`` tests those that ask for a choice."""
    for lab in LABS:
        parts = [("", part) for part in lab.part] + [(f"{t.name}-", t.part) for t in lab.twist]
        for prefix, part in parts:
            for question in (each for each in part.question if not each.needs):
                yield prefix + question.name, (lab, with_scenario_path(question, lab))


QUESTIONS = dict(measured_questions())


@lru_cache(maxsize=256)
def simulate(scenario: str, side: str, seed: int, overrides: tuple[str, ...] = ()) -> SideFindings:
    plan = make_plan(load_scenario(scenario, overrides, [side]), seed)
    [result] = simulate_both(plan, families=[Family(side)], closely=False).values()
    return analyse(result.history)


def measure(question: Question, seed: int, overrides: tuple[str, ...] = ()) -> float:
    side = simulate(question.scenario, question.side, seed, overrides)
    name = question.metric.removeprefix("fault-") if overrides == NO_FAULTS else question.metric
    value = metric_value(side, name)
    if value is None:  # printed as "unknown"
        value = longest_possible_outage(side, name)
    return value * (unit_ns(name) / 1e6 or 1)


def test_every_question_has_a_lesson() -> None:
    assert QUESTIONS.keys() == LESSONS.keys()


@pytest.mark.long
@pytest.mark.core_cases(
    "raft-outage-ada",
    "lost-async-bob",
    "stale-n3-w2-r1-ada",
    "writes-n3-w3-r1-bob",
    "writes-n5-w3-r3-cy",
    "dynamo-far-cy",
)
@pytest.mark.parametrize("student", ["ada", "bob", "cy"])
@pytest.mark.parametrize("name", QUESTIONS)
def test_the_effect_is_there_and_goes_away_with_its_cause(name: str, student: str) -> None:
    (lab, question), lesson = QUESTIONS[name], LESSONS[name]
    seed = Task(lab.name, student).experiment_seed
    assert lesson.answer[0] <= measure(question, seed) <= lesson.answer[1]
    if lesson.without_cause:
        control = measure(question, seed, lesson.without_cause)
        assert lesson.control[0] <= control <= lesson.control[1]
    if "table.toml" in question.scenario:
        side = simulate(question.scenario, question.side, seed, ())
        results = judge(load_scenario(question.scenario).plan.expectations, {question.side: side})
        assert [result.verdict for result in results] == [Verdict.VALID] * 3

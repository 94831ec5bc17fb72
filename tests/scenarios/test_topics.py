"""The commands that ``replication scenarios`` lists for the topics of a textbook."""

from itertools import pairwise

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.cli.compare import plan_requested_runs
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.runs import PlannedRun
from replication.plan.load import list_scenarios
from replication.plan.scenario_topics import TEXTBOOK_TOPICS
from tests.support.harness import shipped_runs


def planned_runs(topic: str) -> list[PlannedRun]:
    scenario, *options = TEXTBOOK_TOPICS[topic].split()
    assert set(options[::2]) <= {"--set"}
    return plan_requested_runs(
        RunOptions(command="simulate", scenarios=[scenario], overrides=tuple(options[1::2]))
    )


@pytest.mark.long
@pytest.mark.parametrize("topic", TEXTBOOK_TOPICS)
def test_a_topic_is_a_few_small_runs_that_name_their_metrics(topic: str) -> None:
    runs = planned_runs(topic)
    assert sum(len(run.families) for run in runs) <= 5
    assert all(run.scenario.plan.measures and len(run.scenario.plan.nodes) <= 100 for run in runs)


def test_the_quorum_table_has_the_four_rows_of_the_textbook() -> None:
    tables = [run.scenario.plan.scenario for run in planned_runs("N/W/R quorums")]
    quorums = [[table["leaderless"]["dynamo"][key] for key in "nwr"] for table in tables]
    assert quorums == [[3, 1, 1], [3, 2, 2], [3, 3, 1], [3, 1, 3]]


@pytest.mark.parametrize("term", ["Merkle", "anti-entropy", "multi-leader"])
def test_a_search_of_the_questions_finds_the_standard_term(term: str) -> None:
    assert any(term in scenario.question for scenario in list_scenarios())


@pytest.mark.long
def test_w_1_is_faster_and_more_available_than_w_3_but_loses_writes() -> None:
    def metrics(w: int) -> list[float]:
        overrides = [
            f"leaderless.dynamo.w={w}",
            "run.duration=4s",
            "fault[2].for=500ms",
            "rate=80/s",
        ]
        (run,) = shipped_runs.simulate("async-loses-writes:leaderless", overrides, [3])
        names = ("baseline-write-p50", "fault-writes-acknowledged", "lost-writes")
        return [metric_value(run.sides["leaderless"], name) for name in names]

    (latency_1, acknowledged_1, lost_1), (latency_3, acknowledged_3, lost_3) = map(metrics, (1, 3))
    assert latency_1 < latency_3
    assert acknowledged_1 > acknowledged_3
    assert lost_1 > lost_3 == 0


@pytest.mark.long
def test_merkle_trees_send_far_less_than_the_snapshot_of_all_keys() -> None:
    (run,) = shipped_runs.simulate("outage-beyond-window:anti-entropy", seeds=[3])
    snapshot = metric_value(run.sides["leader"], "snapshot-bytes")
    assert 0 < metric_value(run.sides["leaderless"], "catch-up-sent") < snapshot / 3


def test_the_variants_of_hinted_handoff_change_one_setting_at_a_time() -> None:
    tables = [run.scenario.plan.scenario for run in planned_runs("Hinted handoff")]
    for one, other in pairwise(table["leaderless"]["dynamo"] for table in tables):
        assert sum(one[key] != other[key] for key in one) == 1

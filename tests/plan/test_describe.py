"""What is expected of a run, in words."""

from replication.analysis.metrics.lookup import measure_problem
from replication.plan.describe import expectation_words
from replication.plan.load import list_scenarios, load_scenario
from replication.plan.metrics import MEASURES
from replication.plan.model import Expectation
from replication.protocol import Family


def test_every_measure_that_scenarios_judge_has_words() -> None:
    for summary in list_scenarios():
        for expectation in load_scenario(summary.name).plan.expectations:
            words = expectation_words(expectation)
            assert "_" not in words, words


def test_whatever_has_words_can_be_measured() -> None:
    for each in MEASURES:
        assert measure_problem(each.name) is None, each


def test_words_of_a_measure_name_the_unit_and_the_failover() -> None:
    place, side = "expect[1]", Family.LEADER

    def words(measure: str, below: float) -> str:
        return expectation_words(Expectation(place, side, measure=measure, below=below))

    outage = "write outage after the fault"
    assert words("failovers.0.write_outage_ms", 1500) == f"{outage} is below 1.5s"
    assert words("failovers.1.write_outage_ns", 5) == f"{outage} (failover 2) is below 5ns"
    assert words("failovers.-1.write_outage_ns", 5) == f"{outage} (last failover) is below 5ns"
    assert words("failovers.1.terms", 5) == "failovers.1.terms is below 5"
    assert words("writes.p50_ms", 2.5) == "write latency, median is below 2.5ms"
    assert words("write-p50", 2.5) == "write latency, median is below 2.5ms"

"""Descriptions of expectations."""

import pytest

from replication.analysis.metrics.lookup import measure_problem
from replication.plan.describe import describe_expectation
from replication.plan.load import list_scenarios, load_scenario
from replication.plan.metrics import METRICS
from replication.plan.model import Expectation
from replication.protocol import Family


@pytest.mark.long
def test_every_metric_in_a_shipped_expectation_has_a_label() -> None:
    for summary in list_scenarios():
        for expectation in load_scenario(summary.name).plan.expectations:
            text = describe_expectation(expectation)
            assert "_" not in text, text


def test_every_catalogue_metric_has_a_valid_path() -> None:
    for metric in METRICS:
        assert measure_problem(metric.name) is None, metric


def test_the_description_of_a_metric_names_the_unit_and_the_failover() -> None:
    place, side = "expect[1]", Family.LEADER

    def described(measure: str, below: float) -> str:
        return describe_expectation(Expectation(place, side, measure=measure, below=below))

    outage = "write outage after the fault"
    assert described("failovers.0.write_outage_ms", 1500) == f"{outage} is below 1.5s"
    assert described("failovers.1.write_outage_ns", 5) == f"{outage} (failover 2) is below 5ns"
    assert described("failovers.-1.write_outage_ns", 5) == f"{outage} (last failover) is below 5ns"
    assert described("failovers.1.terms", 5) == "failovers.1.terms is below 5"
    assert described("writes.p50_ms", 2.5) == "write latency, median is below 2.5ms"
    assert described("write-p50", 2.5) == "write latency, median is below 2.5ms"

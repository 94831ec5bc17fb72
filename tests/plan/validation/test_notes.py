"""Warnings about settings that may affect a result more than the designs do."""

import re

import pytest

from replication.plan.load import list_scenarios, load_scenario
from tests.support.notes import note_texts

WAN = ('cluster.regions=["eu-west", "us-east", "ap-southeast"]', "cluster.nodes=3")


@pytest.mark.parametrize(
    ("changes", "clients"),
    [
        ((), 40),
        (('run.operation_timeout="2s"',), 75),
        (('workload.arrival.rate="1/s"',), 5),  # one per node
        (WAN, 108),
        (('workload.arrival={ kind = "closed" }',), 10),
    ],
)
def test_there_are_as_many_clients_as_the_rate_needs(
    changes: tuple[str, ...], clients: int
) -> None:
    plan = load_scenario("steady", changes).plan
    assert len(plan.clients) == clients


def test_an_election_timeout_of_a_few_round_trips_causes_a_warning() -> None:
    [warning] = note_texts(load_scenario("steady", WAN).plan.notes)
    assert warning.startswith("An election timeout of 300ms is short for a round trip of 236ms")
    enough = re.findall(r"election_timeout_m\w+=[\d.]+m?s", warning)
    assert len(enough) == 2
    assert load_scenario("steady", [*WAN, *enough]).plan.notes == ()


@pytest.mark.long
def test_no_shipped_scenario_has_too_short_an_election_timeout() -> None:
    for summary in list_scenarios():
        notes = load_scenario(summary.name).plan.notes
        # Competing elections on slow links are part of that scenario's subject.
        is_intended = summary.name == "crash-loop"
        assert bool(note_texts(notes, "short-election-timeout")) == is_intended, summary.name

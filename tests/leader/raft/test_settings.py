"""Validation of Raft's settings, and the guarantees that follow from them."""

from dataclasses import replace
from typing import Any

import pytest

from leader.raft import DefaultRead, RaftSettings, backend
from replication.backends.registry import load_backend
from replication.protocol import Family
from replication.v1 import storage_pb2


def test_the_defaults_have_no_problem() -> None:
    assert list(RaftSettings().problems(5)) == []


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        (
            {"election_timeout_min_ns": 0},
            "election_timeout_min is 0ms, expected more than 0",
        ),
        (
            {"election_timeout_max_ns": 299_000_000},
            "election_timeout_max is 299ms, expected at least election_timeout_min = 300ms",
        ),
        ({"heartbeat_ns": 0}, "heartbeat is 0, expected at least 1"),
        ({"append_entries_max": 0}, "append_entries_max is 0, expected at least 1"),
        ({"append_bytes_max": -1}, "append_bytes_max is -1, expected at least 1"),
        ({"inflight_appends_max": 0}, "inflight_appends_max is 0, expected at least 1"),
        ({"uncommitted_entries_max": 0}, "uncommitted_entries_max is 0, expected at least 1"),
    ],
)
def test_a_clash_names_both_values(change: dict[str, Any], problem: str) -> None:
    assert list(replace(RaftSettings(), **change).problems(3)) == [problem]


@pytest.mark.parametrize(
    ("change", "cautions"),
    [
        ({"heartbeat_ns": 100_000_000}, 0),
        ({"heartbeat_ns": 150_000_000}, 1),
        ({"heartbeat_ns": 900_000_000}, 1),
        ({"election_timeout_max_ns": 300_000_000}, 1),
    ],
)
def test_unwise_timers_are_accepted_with_a_caution(change: dict[str, Any], cautions: int) -> None:
    settings = replace(RaftSettings(), **change)
    assert list(settings.problems(3)) == []
    assert len(backend.cautions(settings, 3)) == cautions


def test_all_problems_are_reported_together() -> None:
    settings = RaftSettings(heartbeat_ns=0, election_timeout_max_ns=1)
    assert len(list(settings.problems(3))) == 2


def test_the_backend_is_found_by_name_and_says_what_it_offers() -> None:
    assert load_backend("raft") is backend
    assert backend.family is Family.LEADER
    assert backend.promises(RaftSettings(), 3).one_order
    assert backend.consistencies == {
        storage_pb2.CONSISTENCY_LINEARIZABLE,
        storage_pb2.CONSISTENCY_LEASE,
        storage_pb2.CONSISTENCY_LOCAL,
    }


def test_the_guarantees_follow_the_default_read_level() -> None:
    assert backend.promises(RaftSettings(), 3).fresh
    local = backend.promises(RaftSettings(default_read=DefaultRead.LOCAL), 3)
    assert not local.fresh
    assert "reads may be stale" in local.sentence

"""Dynamo settings: validation, the resulting guarantees, and their keys in scenario files."""

from dataclasses import replace
from typing import Any

import pytest

from leaderless.dynamo import DynamoSettings, backend
from leaderless.dynamo.settings import (
    Fanout,
    Hints,
    Purge,
    Quorum,
    ReadRepair,
    Resolve,
    RingChanges,
)
from replication.plan.problems import Problems
from replication.plan.resolution.backend_settings import read_settings
from replication.protocol import validate_request
from replication.v1 import storage_pb2
from replication.values.versions import Versions
from tests.support.harness.dynamo_cluster import MS, put

DEFAULT = DynamoSettings()
DIGEST = DynamoSettings(read_fanout=Fanout.DIGEST)


def unchecked(**overrides: Any) -> DynamoSettings:
    """Return settings built directly, without the validation of a scenario file."""
    return replace(DEFAULT, **overrides)


def test_defaults_are_valid_for_three_or_more_nodes() -> None:
    for members in (3, 5, 64):
        assert list(DEFAULT.problems(members)) == []


@pytest.mark.parametrize(
    ("settings", "members", "problem"),
    [
        (DEFAULT, 2, "n is 3, expected 1 to 2, the number of members"),
        (replace(DEFAULT, r=4), 5, "r is 4, expected 1 to n = 3"),
        (replace(DEFAULT, w=0), 5, "w is 0, expected 1 to n = 3"),
        (replace(DEFAULT, partitions=4), 5, "partitions is 4, expected 5 (the number of members)"),
        (unchecked(versions="vv"), 5, "versions is 'vv', expected one of dvv, version_vector, lww"),
        (unchecked(read_repair="on"), 5, "read_repair is 'on', expected one of off, async"),
        (replace(DEFAULT, read_timeout_ns=0), 5, "read_timeout is 0 ns, expected at least 1 ms"),
        (replace(DEFAULT, suspect_after_ns=MS), 5, "suspect_after is 1000000 ns, expected at"),
        (replace(DEFAULT, pw=4), 5, "pw is 4, expected 0 to n = 3"),
        (unchecked(quorum="loose"), 5, "quorum is 'loose', expected one of strict, sloppy"),
        (replace(DEFAULT, hints=Hints.OFF, quorum=Quorum.SLOPPY), 5, "quorum is sloppy and hints"),
        (replace(DEFAULT, repairs_max=0), 5, "repairs_max is 0, expected at least 1"),
        (
            replace(DEFAULT, hedge_after_ns=MS),
            5,
            "hedge_after is set, but hedged reads need read_fanout = digest",
        ),
        (replace(DIGEST, hedge_after_ns=1), 5, "hedge_after is 1 ns, expected at least 1 ms"),
        (replace(DIGEST, hedge_percentile=100.0), 5, "hedge_percentile is 100.0, expected 50"),
        (
            replace(DIGEST, hedge_after_ns=MS, hedge_percentile=99.0),
            5,
            "hedge_after and hedge_percentile are both set",
        ),
        (replace(DEFAULT, hints_max=0), 5, "hints_max is 0, expected at least 1"),
        (replace(DEFAULT, hint_window_ns=0), 5, "hint_window is 0 ns, expected at least 1 ms"),
        (replace(DEFAULT, siblings_max=1), 5, "siblings_max is 1, expected at least 2"),
    ],
)
def test_each_problem_names_the_setting_and_its_value(
    settings: DynamoSettings, members: int, problem: str
) -> None:
    (found,) = settings.problems(members)
    assert found.startswith(problem)


def test_all_problems_are_reported_at_once() -> None:
    assert len(list(replace(DEFAULT, r=9, w=9, partitions=1, siblings_max=0).problems(5))) == 4


def test_scenario_files_spell_durations_without_the_suffix() -> None:
    problems = Problems("x")
    table = {"heartbeat": "50ms", "versions": "lww", "read_repair": "off"}
    assert read_settings(backend, table, (), 5, problems) == replace(
        DEFAULT, heartbeat_ns=50 * MS, versions=Versions.LWW, read_repair=ReadRepair.OFF
    )
    assert read_settings(backend, {"hartbeat": "50ms"}, (), 5, problems) is None
    assert problems.lines() == ['x: hartbeat: unknown key; did you mean "heartbeat"?']


def test_guarantee_sentence_reflects_the_settings() -> None:
    strict = backend.promises(DEFAULT, 3).sentence
    assert "R=2 + W=2 > N=3" in strict
    assert "may appear and then disappear" in strict
    assert "siblings" in strict
    weak = backend.promises(replace(DEFAULT, r=1, w=1), 3).sentence
    assert "may return stale values (R=1 + W=1 <= N=3)" in weak
    assert "losing one disk can lose acknowledged writes" in weak
    blocking = backend.promises(replace(DEFAULT, read_repair=ReadRepair.BLOCKING), 3).sentence
    assert "reads at the default level are monotonic" in blocking
    sloppy = backend.promises(replace(DEFAULT, quorum=Quorum.SLOPPY), 3).sentence
    assert "may return stale values" in sloppy
    assert "may include fallback nodes" in sloppy
    primaries = backend.promises(replace(DEFAULT, quorum=Quorum.SLOPPY, pr=2, pw=2), 3).sentence
    assert "(PR=2 + PW=2 > N=3)" in primaries
    eager = backend.promises(replace(DEFAULT, ring_changes=RingChanges.EAGER), 3).sentence
    assert "during a membership change a read may ask new owners that have no data yet" in eager
    assert "membership change" not in strict
    assert (
        "others are lost" in backend.promises(replace(DEFAULT, versions=Versions.LWW), 3).sentence
    )


@pytest.mark.parametrize(
    ("change", "fresh", "durable", "keeps_siblings"),
    [
        ({}, True, True, True),
        ({"r": 1, "w": 1}, False, True, True),
        ({"quorum": Quorum.SLOPPY}, False, True, True),
        ({"quorum": Quorum.SLOPPY, "pr": 2, "pw": 2}, True, True, True),
        ({"ring_changes": RingChanges.EAGER}, False, True, True),
        ({"purge": Purge.TIME}, False, False, True),
        ({"versions": Versions.LWW}, False, False, False),
        ({"resolve": Resolve.LWW}, False, True, False),
        ({"resolve": Resolve.UNION}, True, True, True),
    ],
)
def test_guarantee_flags_follow_from_the_settings(
    change: dict[str, Any], fresh: bool, durable: bool, keeps_siblings: bool
) -> None:
    promises = backend.promises(replace(DEFAULT, **change), 5)
    assert (promises.fresh, promises.durable) == (fresh, durable)
    assert promises.keeps_siblings is keeps_siblings


def test_levels_of_other_families_are_refused_before_the_core() -> None:
    promises = backend.promises(DEFAULT, 3)
    for level in (storage_pb2.CONSISTENCY_LEASE, storage_pb2.CONSISTENCY_LOCAL):
        body = put("acorn", "a1", level=level)
        problem = validate_request(backend, promises, body)
        assert problem is not None
        assert "quorum" in problem
    assert (
        validate_request(backend, promises, put("acorn", "a1", level=storage_pb2.CONSISTENCY_ALL))
        is None
    )

"""The words of a summary fit the setup."""

from pathlib import Path

import pytest

from tests.support.own_scenarios import simulate_text, summary_text

SHORT = """
run = { duration = "1500ms", warmup = "100ms", side = "SIDE" }
workload.arrival = { kind = "open", rate = "40/s" }
"""
LEADERLESS, BOTH = SHORT.replace("SIDE", "leaderless"), SHORT.replace(', side = "SIDE"', "")
pytestmark = pytest.mark.long


def test_the_clients_of_a_partial_partition_are_named_by_their_nodes(tmp_path: Path) -> None:
    text = """cluster.nodes = 4
    fault = [{ kind = "partition", at = "0.5s", sides = [["n1", "n2"], ["n3", "n4"]] }]"""
    [run] = simulate_text(tmp_path, LEADERLESS + text)
    groups = {group.clients for phase in run.sides["leaderless"].phases for group in phase.groups}
    assert groups == {"clients of n1 and n2", "clients of n3 and n4"}


def test_a_regional_level_is_not_blamed_on_the_strict_quorum(tmp_path: Path) -> None:
    text = """cluster = { nodes = 4, regions = ["Frankfurt", "Dublin"] }
    leaderless.dynamo = { per_region = true, n = 1 }
    workload.consistency.leaderless = { get = "local-one", put = "local-one" }
    fault = [{ kind = "kill", target = "n1", at = "0.2s" }]"""
    [run] = simulate_text(tmp_path, LEADERLESS + text)
    [cause] = run.sides["leaderless"].causes
    assert "in a region" in cause
    assert "sloppy" not in cause


def test_a_shared_side_is_not_named_after_one_variant(tmp_path: Path) -> None:
    text = """cluster = { nodes = 5, regions = ["London", "Dublin", "Paris"] }
    variant = [{ name = "one", set = ["w=1"] }, { name = "two", set = ["w=2"] }]"""
    shown = summary_text(*simulate_text(tmp_path, BOTH + text))
    assert "The leader of Raft was in" in shown
    assert ": The leader of Raft" not in shown
    assert "Raft: 5 copies" in shown


def test_the_basis_of_a_model_follows_the_settings_of_its_variants(tmp_path: Path) -> None:
    text = """cluster.leaderless = "like:cassandra"
    variant = [{ name = "one", set = ["w=1"] }, { name = "two", set = ["w=2"] }]"""
    assert ".;" not in summary_text(*simulate_text(tmp_path, LEADERLESS + text))

"""The labels of variants and grids come from the plans."""

import pytest

from replication.errors import ConfigError
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.planner.cases import REPEATS
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.planner.unused_overrides import refuse_ineffective_overrides
from replication.experiments.suite.report.charts import grid_rows, plain_label
from replication.experiments.suite.results import start_results
from replication.experiments.suite.user_setup.request import Request

SUITE = """
suite = 1
[figure]
kind = "grid"
metric = "write-p50"
column = [{ title = "{leader}" }, { title = "{leaderless}" }]
row = [
  { label = "From {setup.region-1}", note = "{setup.nodes}", of = ["e.leader", "e.leaderless"] },
  { label = "From {setup.region-3}", of = ["e.leader", "e.leaderless"] },
]
[[experiment]]
name = "e"
scenario = "wan-three-regions"
set = ["expect=[]"]
"""
VARIANTS = """
variant = [
  { name = "leader", side = "leader", needs = { design = "single-leader" } },
  { name = "leaderless", side = "leaderless", label = "{setup.quorums}, far" },
  { name = "one", side = "leaderless", label = "W=R=1, far", needs = { w = 1, r = 1 } },
]
"""
ASIA = 'cluster.regions=["Tokyo","Seoul","Singapore"]'


def planned(folder, overrides, sides=("leader", "leaderless"), more="", **systems):
    (folder / "mine.toml").write_text(SUITE + more)
    suite = load_suite(folder / "mine.toml")
    request = Request("", False, systems, overrides, sides=sides)
    return start_results(suite, request, plan_cases(suite, request))


@pytest.mark.parametrize(
    ("override", "sides", "labels"),
    [
        (ASIA, ["leaderless"], ["From Tokyo", "From Singapore"]),
        ('cluster.regions=["eu-west","eu-west","us-east"]', ["leader"], ["From eu-west"]),
        ('workload.placement=["n2"]', ["leader"], ["From us-west"]),
        ("cluster.regions=[]", ["leader"], []),
    ],
)
def test_a_row_names_the_region_whose_metrics_it_shows(tmp_path, override, sides, labels):
    results = planned(tmp_path, [override], sides)
    rows = [row for _, row in grid_rows(results.suite.figure, results)]
    assert [row.label for row in rows] == labels
    assert [row.note for row in rows[:1]] == ["3"][: len(rows)]


def test_a_text_quotes_the_placement_and_the_quorums(tmp_path):
    results = planned(tmp_path, ["cluster.nodes=4", "w=3"])
    facts = ["placement", "round-trips", "w", "r"]
    assert [plain_label(f"{{e.leaderless.setup.{name}}}", results) for name in facts] == [
        "us-east (2 nodes), us-west (1 node) and eu-west (1 node)",
        "74 ms to 140 ms",
        "3",
        "2",
    ]


@pytest.mark.parametrize(
    ("overrides", "system", "label"),
    [([], "dynamo", "W=R=2, far"), (["w=3"], "dynamo", "W=3 R=2, far"), ([], "epaxos", "far")],
)
def test_a_variant_names_its_own_quorums(tmp_path, overrides, system, label):
    results = planned(tmp_path, overrides, more=VARIANTS, leaderless=system)
    assert results.series["e.leaderless"].label == label


def test_an_unknown_fact_in_a_label_is_an_error(tmp_path):
    with pytest.raises(ConfigError, match='label: a setup has no "quorum"'):
        planned(tmp_path, [], more=VARIANTS.replace("quorums", "quorum"))


@pytest.mark.parametrize(("overrides", "reason"), [(["w=1"], ""), (["w=1", "r=1"], REPEATS)])
def test_two_variants_never_have_the_same_name_and_settings(tmp_path, overrides, reason):
    assert planned(tmp_path, overrides, more=VARIANTS).cases["e.one"].unavailable == reason


@pytest.mark.parametrize(("system", "runs"), [("raft", True), ("multi_leader", False)])
def test_a_variant_that_needs_a_design_skips_other_systems(tmp_path, system, runs):
    results = planned(tmp_path, [], more=VARIANTS, leader=system)
    assert bool(results.cases["e.leader"].setup) is runs


def refused_overrides(folder, overrides, sides=("leader", "leaderless"), more=""):
    (folder / "mine.toml").write_text(SUITE + more)
    request = Request("", False, {}, overrides, sides=sides)
    cases = plan_cases(load_suite(folder / "mine.toml"), request)
    try:
        refuse_ineffective_overrides(request, cases)
    except ConfigError as error:
        return [problem.split()[0] for problem in error.problems]
    return []


def test_an_experiment_with_fixed_settings_keeps_them_and_refuses_an_override(tmp_path):
    overrides, more = ["cluster.nodes=5"], "fixed_settings = true"
    results = planned(tmp_path, overrides, more=more)
    assert {case.setup["nodes"] for case in results.cases.values()} == {"3"}
    assert refused_overrides(tmp_path, overrides, more=more) == overrides


@pytest.mark.parametrize(
    ("override", "is_refused"),
    [("w=3", True), ("leaderless.dynamo.r=2", True), ("w=1", False), ("hints=off", False)],
)
def test_a_setting_that_every_variant_replaces_is_refused(tmp_path, override, is_refused):
    variants = VARIANTS.replace('label = "{setup.quorums}, far"', "needs = { w = 1, r = 3 }")
    refused = refused_overrides(tmp_path, [override], ["leaderless"], variants)
    assert refused == [override] * is_refused


def test_a_setting_of_the_chosen_model_is_not_reported_as_unused(tmp_path):
    results = planned(tmp_path, ["w=3"], leaderless="like:cassandra")
    assert (results.cases["e.leaderless"].setup["w"], results.notes) == ("3", [])

"""The labels of a grid come from the plans of its variants."""

import pytest

from replication.suite.cases import Request, plan_cases
from replication.suite.charts import grid_rows, plain_label
from replication.suite.load import load_suite
from replication.suite.results import start_results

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
ASIA = 'cluster.regions=["Tokyo","Seoul","Singapore"]'


def planned(folder, overrides, sides=("leader", "leaderless")):
    (folder / "mine.toml").write_text(SUITE)
    suite = load_suite(folder / "mine.toml")
    request = Request("", False, {}, overrides, sides=sides)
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

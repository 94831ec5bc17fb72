"""A suite runs on the setup of a user's scenario file."""

import json
import re
import shlex

import pytest

from replication.errors import ConfigError
from replication.experiments.batch.digests import changed_inputs
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.runs import load_scenario
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.definition.schema import ChartTable
from replication.experiments.suite.pipeline import make_request
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.report.charts import grid_title
from replication.experiments.suite.report.setup_text import setup_paragraphs
from replication.experiments.suite.results import read_results, start_results
from replication.report.documents.model import plain_text
from tests.support.harness.small_suite import invoke
from tests.support.harness.suites import part_of_suite

TICKETS = """
run = { duration = "20s", operation_timeout = "2s" }
cluster = { nodes = 7, regions = ["London", "Paris", "Stockholm"] }
leaderless.dynamo = { n = 7, w = 5, r = 3, versions = "lww" }
fault = [{ kind = "pause", target = "Paris", at = "9s" }]
[workload]
arrival = { kind = "open", rate = "20/s" }
mix = { get = 0.7, put = 0.3 }
keys = { count = 12, pick = "zipfian" }
"""
SUITE = """
suite = 1
seeds = 1
[[experiment]]
name = "e"
scenario = "single-fault:leader-crash"
set = ["expect=[]", "fault=[]", "run.duration=1s"]
keeps = ["workload.keys"]
variant = [{ name = "v", side = "leaderless", needs = { w = "all" } }]
"""


def request_for(folder, text, variant="", **options):
    (folder / "mine.toml").write_text(text)
    names = [f"{folder / 'mine.toml'}{variant}", "failover"]
    return make_request(RunOptions(command="simulate", scenarios=names, **options))


def planned(folder, text, name, selectors, **options):
    suite, request = part_of_suite(name, selectors), request_for(folder, text, **options)
    cases = plan_cases(suite, request)
    return start_results(suite, request, cases), {case.id: case for case in cases}


@pytest.mark.parametrize(
    ("system", "spelling", "entry"),
    [
        ("primary_backup", "primary-backup", "min_replicas=1"),
        ("raft", "Raft", "pre_vote=false"),
        ("like:etcd", "like:Etcd", 'election_timeout_max="3s"'),
    ],
)
def test_every_spelling_of_a_systems_table_takes_effect(tmp_path, system, spelling, entry):
    chosen = f'cluster.leader = "{system}"\nworkload.arrival = {{ kind = "open", rate = "9/s" }}\n'
    _, unchanged = planned(tmp_path, chosen, "failover", ["crash.leader"])
    overrides = [f"leader.{spelling}.{entry}"]
    _, by_option = planned(tmp_path, chosen, "failover", ["crash.leader"], overrides=overrides)
    text = f'{chosen}leader."{spelling}".{entry}'
    _, by_file = planned(tmp_path, text, "failover", ["crash.leader"])
    scenarios = [cases["crash.leader"].scenario for cases in (unchanged, by_option, by_file)]
    scenarios.append(load_scenario(tmp_path / "mine.toml"))
    default, *changed = (each.plan.backends["leader"].settings for each in scenarios)
    assert changed == [changed[0]] * 3
    assert changed[0] != default


def test_the_file_gives_the_setup_and_the_suite_the_faults(tmp_path):
    results, cases = planned(tmp_path, TICKETS, "failover", ["crash.all"], overrides=["r=2"])
    case = results.cases["crash.all"]
    facts = [case.setup[name] for name in ("nodes", "rate", "keys", "timeout", "n", "w", "r")]
    assert facts == ["7", "20", "12", "2 s", "7", "7", "2"]
    assert case.replaced == {"leaderless.dynamo.w": "7"}
    assert [fault.kind for fault in cases["crash.all"].scenario.plan.faults] == ["kill"]
    assert results.request.setup.unused == ["faults", "run.duration"]


@pytest.mark.parametrize(
    ("options", "sides", "systems"),
    [
        ({}, ["leader"], {"leader": "sharded"}),
        ({"leader": "raft"}, ["leader"], {"leader": "raft"}),
        ({"sides": ["leaderless"]}, ["leaderless"], {}),
    ],
)
def test_the_command_line_wins_over_the_files_system_and_side(tmp_path, options, sides, systems):
    request = request_for(tmp_path, 'run.side = "leader"\ncluster.leader = "sharded"', **options)
    assert ([*request.sides], request.systems) == (sides, systems)


VARIANTS = 'variant = [{ name = "big", set = ["cluster.nodes=9"] }, { name = "same", set = [] }]'


def test_a_single_update_method_is_a_setting_of_each_cluster(tmp_path):
    request = request_for(tmp_path, 'workload = { kind = "counter", update = "put" }')
    both = {"workload.update.leader": "put", "workload.update.leaderless": "put"}
    assert request.setup.settings == {"workload.kind": "counter", **both}


def test_a_variant_is_a_setup(tmp_path):
    assert request_for(tmp_path, VARIANTS, ":big").setup.settings == {"cluster.nodes": 9}


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (VARIANTS, "mine.toml:big"),
        ('title = "Nothing"', "has no setup"),
        ("clustre.nodes = 3", "clustre"),
        ("cluster = 3", "expected a table"),
        ("cluster.nodes = 2", "n is 3"),
        ("leader.raft.heartbeet = 1", "heartbeet"),
        ("workload.mix = { get = 0.2 }", "sum to 0.2"),
    ],
)
def test_an_invalid_setup_is_refused_under_its_own_name(tmp_path, text, problem):
    with pytest.raises(ConfigError, match=f"mine.toml.*{problem}"):
        request_for(tmp_path, text)


def test_the_command_line_can_make_a_setup_valid(tmp_path):
    assert request_for(tmp_path, "cluster.nodes = 2", overrides=["n=2"]).setup


@pytest.mark.long
@pytest.mark.parametrize(
    "workload",
    [
        'kind = "set"\narrival = { kind = "closed", think = "30ms" }',
        'kind = "ycsb-d"',
        'kind = "counter"\narrival = { rate = "9/s", think = "5ms" }',
        "read_before_write = false",
        "transactions = 0.5",
    ],
)
def test_any_workload_replaces_that_of_the_faults(tmp_path, workload):
    selectors = ["crash.leader", "partition.leader", "recovery.log"]
    results, cases = planned(tmp_path, f"[workload]\n{workload}", "failover", selectors)
    assert all(case.runs for case in cases.values())
    assert [results.cases[case_id].replaced for case_id in selectors[:2]] == [{}, {}]
    assert cases["recovery.log"].scenario.plan.workload.kind == "register"


@pytest.mark.long
def test_the_conflict_report_keeps_its_sets_and_gets_majorities_of_n(tmp_path):
    results, cases = planned(tmp_path, TICKETS, "conflicts", ["writers", "cart.siblings-w2"])
    assert {case.scenario.plan.workload.kind for case in cases.values()} == {"set"}
    assert cases["cart.siblings-w2"].label == "siblings, N=7, W=R=4"
    assert len(cases["cart.siblings-w2"].choices) == 7
    assert results.cases["writers.put"].replaced == {
        "workload.arrival.rate": '"50/s"',
        "workload.mix": "",
        "workload.keys.count": "5",
        "workload.keys.pick": '"uniform"',
    }
    setup, *_, replaced = (plain_text(paragraph.line) for paragraph in setup_paragraphs(results))
    assert "N=7 R=3 W=5" in setup
    assert {"w", "r"} <= {*re.findall(r"\w+", replaced)}


@pytest.mark.long
def test_labels_have_the_quorums_that_the_requests_use(tmp_path):
    text = "workload.replicas = { put = 3 }"
    results, _ = planned(tmp_path, text, "failover", ["majority.majority", "majority.one"])
    names = [case.setup["system-and-quorums"] for case in results.cases.values()]
    assert names == ["Dynamo (N=3, W=3 R=2)", "Dynamo (N=3, W=R=1)"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "thresholds"),
    [(TICKETS, "150 ms (partition: 300 ms)"), ('run.slow_request = "80ms"', "80 ms")],
)
def test_a_title_has_the_threshold_of_every_row(tmp_path, text, thresholds):
    results, _ = planned(tmp_path, text, "failover", ["crash.leaderless", "partition.majority"])
    chart = ChartTable(kind="grid", title="{setup.slow-request}", of=["crash", "partition"])
    assert grid_title(chart, results) == thresholds


@pytest.mark.long
@pytest.mark.parametrize("name", ["quick", "failover"])
def test_a_slow_failover_lengthens_the_fault_of_both_sides_and_keeps_the_rate(tmp_path, name):
    text = 'cluster.leader = "like:rds"\nworkload.arrival.rate = "64/s"'
    _, cases = planned(tmp_path, text, name, ["crash.leader", "crash.leaderless"])
    for plan in (case.scenario.plan for case in cases.values()):
        [fault] = plan.faults
        assert (fault.until_ns - fault.at_ns, plan.workload.arrival.rate_per_s) == (85 * 10**9, 64)


@pytest.mark.long
def test_an_edited_setup_is_a_changed_input(tmp_path):
    before, _ = planned(tmp_path, "cluster.nodes = 4", "failover", ["load.raft"])
    after, _ = planned(tmp_path, "cluster.nodes = 6", "failover", ["load.raft"])
    assert changed_inputs(before.inputs, after.inputs) == [f"the setup {tmp_path / 'mine.toml'}"]


@pytest.mark.parametrize(
    ("old", "new"), [("workload.keys", "workload.kyes"), ('"all"', '"most"'), ('"all"', "0")]
)
def test_an_unknown_key_to_keep_or_quorum_is_refused(tmp_path, old, new):
    (tmp_path / "suite.toml").write_text(SUITE.replace(old, new))
    with pytest.raises(ConfigError, match=new):
        load_suite(tmp_path / "suite.toml")


@pytest.mark.long
def test_the_command_reproduces_the_report_which_outlives_the_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "suite.toml").write_text(SUITE)
    (tmp_path / "my setup.toml").write_text(TICKETS)
    first = invoke("simulate", "suite.toml", "my setup.toml", "--workers", 1)
    assert first.exit_code == 0, first.output
    folder = (tmp_path / "runs" / "latest").resolve()
    command = shlex.split(read_results(folder).command)[1:]
    again = invoke(*command, "--workers", 1, "--format", "json")
    (tmp_path / "my setup.toml").unlink()
    stored = invoke("report", folder, "--format", "json")
    assert json.loads(stored.stdout) == json.loads(again.stdout)
    outputs = [first.output, again.stderr, invoke("report", folder).output]
    for text in [*outputs, (folder / "report.html").read_text()]:
        assert text.count("7 nodes in London") == text.count(": faults") == 1


@pytest.mark.long
def test_stress_tests_keep_their_rate_and_their_keys(tmp_path):
    text = 'workload = { arrival = { rate = "3000/s" }, keys = { count = 50000 } }'
    results, cases = planned(tmp_path, text, "conflicts", ["writers.put", "cart.put"])
    setups = [results.cases[case_id].setup for case_id in cases]
    assert [(each["rate"], each["keys"]) for each in setups] == [
        ("50", "5"),
        ("50", "10"),
    ]

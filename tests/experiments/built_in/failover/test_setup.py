"""A file and the command line give the columns, the rows and the lengths of the runs."""

import pytest

from replication.errors import ConfigError
from replication.experiments.batch.runs import load_scenario
from replication.experiments.built_in.failover.cells import Row
from replication.experiments.built_in.shared.records import Effect, Fault, Job, Limit
from replication.experiments.built_in.shared.timing import MEASURED_NS_MAX
from replication.plan.faults import parse_target
from replication.protocol import SECOND_NS, Family
from tests.support.harness.failover_page import limit, plan

NODE_ROWS = ["No fault", "Node crashes", "Node hangs", "Network is slow by 120 ms", "Node restarts"]


def titles(report):
    return [column.title for column in report.columns]


def rows(report, column):
    return [*dict.fromkeys(Row(case.fault).label for case in report.cases if case.column == column)]


def load(rate, writes=0.6):
    mix = f"{{ get = {1 - writes:g}, put = {writes} }}"
    return f'[workload]\narrival = {{ kind = "open", rate = "{rate}/s" }}\nmix = {mix}\n'


def test_a_design_that_a_listed_setting_does_not_affect_runs_once(tmp_path):
    _, report, _ = plan(tmp_path, overrides=["w=1,2,3"])
    assert titles(report) == ["Raft", "Dynamo W=1 R=2", "Dynamo W=R=2", "Dynamo W=3 R=2"]
    assert len({case.id for case in report.cases}) == len(report.cases)


def test_lists_and_variants_each_add_columns(tmp_path):
    text = '[[variant]]\nname = "usual"\nset = []\n'
    text += '[[variant]]\nname = "sloppy"\nset = ["quorum=sloppy"]\n'
    _, report, _ = plan(tmp_path, text, nodes="3,5")
    assert titles(report) == [
        "Raft, 3 nodes",
        "Raft, 5 nodes",
        *(f"Dynamo W=R=2, {name}, {n} nodes" for name in ("usual", "sloppy") for n in (3, 5)),
    ]


def test_a_protocol_next_to_a_product_without_health_checks_gets_the_same_client(tmp_path):
    _, _, experiments = plan(tmp_path, leaderless="dynamo,like:cassandra")
    assert {each.setup.plan.route(each.setup.family) for each in experiments} == {"plain"}


@pytest.mark.parametrize(
    ("cluster", "further"),
    [
        ("nodes = 3", ["Node is isolated"]),
        ("nodes = 5\nzones = 3", ["Zone is lost", "Zone is isolated"]),
        (
            'nodes = 4\nregions = ["Paris", "Tokyo"]',
            ["Region is lost", "Node is isolated", "Region is isolated"],
        ),
    ],
    ids=["one place", "zones", "two equal regions"],
)
def test_all_columns_have_the_rows_that_fit_the_cluster(tmp_path, cluster, further):
    _, report, _ = plan(tmp_path, f"[cluster]\n{cluster}")
    assert rows(report, 0) == rows(report, 1) == [*NODE_ROWS, *further]


@pytest.mark.parametrize("name", ["leader", "all", "n2", "a, b"])
def test_the_zone_that_fails_is_the_named_one_whatever_its_name(tmp_path, name):
    *_, experiments = plan(tmp_path, f'[cluster]\nnodes = 5\nzones = ["{name}", "y", "z"]')
    losses = [each for each in experiments if each.case.fault == Fault(Effect.CRASH, "zone")]
    assert len(losses) == 2
    for each in losses:
        planned = each.scenario(SECOND_NS, real=False).plan
        names = parse_target(planned.faults[0].targets[each.setup.family]).arguments
        assert planned.placement.expand(names, planned.nodes) == ("n1", "n4")


def test_two_regions_are_separated_only_once(tmp_path):
    _, report, _ = plan(tmp_path, '[cluster]\nnodes = 5\nregions = ["Paris", "Tokyo"]')
    partitions = [c.target for c in report.cases if c.fault == Fault(Effect.PARTITION, "region")]
    assert partitions == ["Tokyo", "Tokyo"]


def test_faults_also_hit_the_node_with_the_clients_if_the_leader_has_none(tmp_path):
    text = '[leader.raft]\npriority = "n1"\n[workload]\nplacement = ["n3"]'
    _, report, _ = plan(tmp_path, text)
    hangs = {(case.column, case.target) for case in report.cases if case.fault.effect == "pause"}
    assert hangs >= {(0, "the leader"), (0, "n3"), (1, "n3")}


def test_a_standby_is_a_target_too_but_a_follower_of_raft_is_not(tmp_path):
    _, report, _ = plan(tmp_path, leader="raft,primary_backup", sides=[Family.LEADER])
    crashes = [(c.column, c.target) for c in report.cases if c.fault.effect is Effect.CRASH]
    assert crashes == [(0, "the leader"), (1, "the leader"), (1, "a follower")]


def test_a_model_keeps_the_row_of_a_fault_that_it_cannot_show(tmp_path):
    _, report, _ = plan(tmp_path, leader="like:spanner", sides=[Family.LEADER])
    assert [case.fault.effect for case in report.cases if case.refusal] == [Effect.RESTART]


def test_defaults_give_way_to_settings_that_need_others(tmp_path):
    _, report, _ = plan(tmp_path, "[leaderless.dynamo]\nn = 5\nw = 3\nr = 3")
    assert [column.sizes for column in report.columns] == [[5, None, None, None], [5, 5, 3, 3]]


@pytest.mark.parametrize(("reads_first", "versions"), [("false", "lww"), ("true", "dvv")])
def test_only_blind_puts_get_last_write_wins(tmp_path, reads_first, versions):
    *_, experiments = plan(tmp_path, f"[workload]\nread_before_write = {reads_first}")
    assert experiments[-1].setup.plan.backends[Family.LEADERLESS].settings.versions == versions


def test_only_expectations_that_limit_harm_are_limits_of_their_side(tmp_path):
    text = limit("write-p99", below="50ms") + limit("lost-writes", "leader", equals=0)
    text += limit("writes-acknowledged", "leaderless", above="99%") + limit("elections", above=0)
    text += '[[expect]]\ncheck = "durability"\n'
    text += '[[expect]]\ncheck = "linearizability"\nverdict = "violated"\n'
    _, report, _ = plan(tmp_path, text)
    p99, durability = Limit("write-p99", "below", 50), Limit("durability", "holds", 0, True)
    assert report.columns[0].limits == [p99, Limit("lost-writes", "equals", 0, True), durability]
    assert report.columns[1].limits == [
        p99,
        Limit("writes-acknowledged", "above", 0.99),
        durability,
    ]
    [sentence] = report.unused
    assert "elections is above 0; linearizability is violated" in sentence


@pytest.mark.parametrize(
    ("text", "choices", "message"),
    [
        ("", {"overrides": ["w=7"]}, "w is 7"),
        ("", {"overrides": ["fault[1].for=9s"]}, "chooses its own faults"),
        ("", {"overrides": ["run.duration=1s"]}, "ends before the steady state"),
        ("", {"overrides": ["leaderless.dynamo.w=1"], "leaderless": "epaxos"}, "has no effect"),
        ("", {"overrides": ["w=1,2,3"], "nodes": "3,4,5,6,7,8"}, "more than 16 setups"),
        ('title = "Nothing"', {}, "has no setup"),
        ('accept = ["slow-node"]\n[cluster]\nnodes = 3', {}, "slow-network"),
        ('[[fault]]\nkind = "kill"\ntarget = "n9"\nat = "1s"', {}, "mine.toml: fault[1].target"),
        (limit("write-p98", below=1), {}, "mine.toml: expect[1].measure"),
    ],
)
def test_a_setup_that_cannot_be_honoured_is_refused(tmp_path, text, choices, message):
    with pytest.raises(ConfigError) as raised:
        plan(tmp_path, text, **choices)
    assert message in str(raised.value)


@pytest.mark.parametrize(
    ("text", "rate", "least"),
    [
        (load(100), 100, 300),
        (load(2000), 2000, 300),
        (load(100, writes=0.1), 100, 1000),
        (load(1000, writes=0.1) + limit("write-p99", below="1s"), 1000, 3000),
    ],
)
def test_the_steady_state_is_as_long_as_its_requests_need(tmp_path, text, rate, least):
    _, _, (control, *_) = plan(tmp_path, text)
    assert least <= rate * control.steady_ns(real=False) / SECOND_NS <= 1.4 * least


def test_a_measured_run_has_a_cap(tmp_path):
    _, _, (control, *_) = plan(tmp_path, load(5))
    assert control.steady_ns(real=True) == MEASURED_NS_MAX < control.steady_ns(real=False)


def test_the_transition_outlasts_the_timeouts_of_the_system_and_of_its_clients(tmp_path):
    slow_election = ["election_timeout_min=3s", "election_timeout_max=4s"]
    for overrides, least_s in (slow_election, 8), (["run.operation_timeout=5s"], 6):
        _, _, (_, crash, *_) = plan(tmp_path, overrides=overrides)
        assert crash.transition_ns(real=False) == least_s * SECOND_NS


def test_further_seeds_sample_only_the_interruption(tmp_path):
    _, _, (control, crash, *_) = plan(tmp_path, seeds=range(4, 7))
    assert [job.seed for job in control.missing_runs(real=False)] == [4]
    first, *further = crash.missing_runs(real=False)
    assert (first.seed, further) == (4, [Job(5, 0), Job(6, 0)])
    assert first.steady_ns > 0


@pytest.mark.parametrize(
    ("cluster", "seeds", "is_longest"),
    [
        ("zones = 3", [7, 8], True),
        ('regions = ["Paris", "Tokyo", "Sydney"]', [7, 8, 9, 10, 11], True),
        ('leader = "primary_backup"', [7, 8, 9, 10, 11], False),
    ],
    ids=["one region", "split votes", "fixed timeouts"],
)
def test_a_seed_is_the_first_of_the_usual_ones(tmp_path, cluster, seeds, is_longest):
    _, _, (_, crash, *_) = plan(tmp_path, f"[cluster]\n{cluster}", seed=7)
    first, *further = jobs = [*crash.missing_runs(real=False)]
    assert [job.seed for job in jobs] == seeds
    assert (first.is_longest, any(job.is_longest for job in further)) == (is_longest, False)


def test_a_single_node_has_no_slow_network(tmp_path):
    _, report, _ = plan(tmp_path, "[cluster]\nnodes = 1", sides=[Family.LEADER])
    assert Effect.SLOW not in {case.fault.effect for case in report.cases}


def test_the_other_bound_of_a_range_is_named_as_unused(tmp_path):
    text = '[[expect]]\nmeasure = "read-p50"\nabove = "10ms"\nbelow = "20ms"'
    _, report, _ = plan(tmp_path, text, sides=[Family.LEADER])
    assert report.columns[0].limits == [Limit("read-p50", "below", 20)]
    assert [each.endswith("is above 10ms") for each in report.columns[0].unused] == [True]


def test_the_files_faults_keep_its_timing_and_get_the_nodes_that_they_need(tmp_path):
    text = '[run]\nduration = "7s"\n[[fault]]\nkind = "kill"\ntarget = "n5"\nat = "600ms"\n'
    text += load(30)
    _, _, (*_, own) = plan(tmp_path, text, sides=[Family.LEADER])
    planned, alone = own.scenario(0, real=False).plan, load_scenario(tmp_path / "mine.toml").plan
    assert (planned.timing, planned.faults, planned.nodes) == (
        alone.timing,
        alone.faults,
        alone.nodes,
    )


def test_a_run_can_be_repeated_without_the_file(tmp_path):
    _, _, (_, crash, *_) = plan(tmp_path, "[cluster]\nzones = 3\n" + load(30))
    scenario = crash.scenario(SECOND_NS, real=False)
    (tmp_path / "mine.toml").unlink()
    again = load_scenario(scenario.source, scenario.overrides, [Family.LEADER]).plan
    assert (again.zones, again.workload) == (scenario.plan.zones, scenario.plan.workload)
    assert again.workload.arrival.rate_per_s == 30

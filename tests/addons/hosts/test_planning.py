"""What ``--hosts`` refuses, how it changes a suite, and what the report says about it."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.experiments.suite.conditions import Truth, evaluate
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.results import read_results
from replication.experiments.suite.user_setup.request import Request
from replication.history import DriverReport, HostReport, MachineReport
from replication.history.files import read_history
from replication.report.documents.html import to_html
from replication.report.documents.model import Document
from replication.report.notes.hosts import describe_hosts, host_blocks
from tests.support.harness.small_suite import invoke, write_suite
from tests.support.harness.suites import shipped_suite

UNUSED = "tcp://127.0.0.1:1"


@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["compare", "--hosts", "vm1,vm2"], "not the address of a Dask scheduler"),
        (["compare", "etcd", "--hosts", UNUSED], "only built-in protocols and models, not etcd"),
        (["run", "etcd", "real-crash", "--hosts", UNUSED], "only built-in protocols"),
        (["simulate", "--hosts", UNUSED], "--hosts"),
    ],
)
def test_wrong_uses_are_refused_before_anything_runs(arguments, message, tmp_path):
    result = invoke(*arguments, "--out", tmp_path / "runs")
    assert result.exit_code == 2
    assert message in result.stderr
    assert not (tmp_path / "runs").exists()


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("machines", "overrides", "share"),
    [(7, [], 1), (6, [], 0.05), (7, ["cluster.cpu_share=10%"], 0.1)],
)
def test_throughput_has_no_cpu_shares_if_every_cluster_of_the_experiment_fits(
    machines, overrides, share
):
    suite = shipped_suite("comparison")
    scaling = [each for each in suite.experiment if each.name == "scaling"]
    suite = suite.model_copy(update={"experiment": scaling})
    request = Request("", True, {}, overrides, hosts=UNUSED, workers=["worker"] * machines)
    cases = plan_cases(suite, request)
    assert {case.experiment for case in cases} == {"scaling"}
    assert {(case.scenario.plan.cpu_share, case.unshared) for case in cases} == {
        (share, share == 1)
    }


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("suite")
    invoke("simulate", write_suite(folder), "--out", folder, "--workers", 1, "--seed", 1)
    return folder / "latest"


def measured_on_hosts(run, driver_share):
    hosts = [
        HostReport("<b>vm1", "192.0.2.1", 2, ["n1", "n3"], 100_000, 300_000, 500_000),
        HostReport("vm2", "192.0.2.2", 8, ["n2"], 200_000, 2_000_000, 700_000, -(10**9)),
    ]
    driver = DriverReport(sent=100, cpu_share=driver_share, generator_bound=driver_share > 0.6)
    machine = MachineReport(hosts=hosts)
    side = replace(run.side, simulated=False, machine=machine, driver=driver)
    side.generator_bound = driver.generator_bound
    return replace(run, side=side)


@pytest.mark.long
def test_the_report_states_machines_round_trips_uncertainty_and_bottleneck(folder):
    [run] = read_results(folder).series["crash.leader"].simulated
    assert describe_hosts([run.side]) == ""
    sides = [measured_on_hosts(run, share).side for share in (0.1, 0.9)]
    assert describe_hosts(sides) == (
        "Real processes ran on 2 machines with 2 to 8 cores, up to 2 nodes on each. Round trips "
        "between them took 300 µs to 2.00 ms. The times of node events are accurate to 700 µs. The "
        "load generator was a bottleneck in 1 of 2 runs; it used up to 90.0 % of a core."
    )
    assert describe_hosts(sides[:1]).endswith("not the bottleneck; it used up to 10.0 % of a core.")
    never_loaded = replace(sides[0], driver=DriverReport())
    assert "load generator" not in describe_hosts([never_loaded])
    late = replace(sides[0], generator_bound=True, lag_share=0.5)
    assert describe_hosts([sides[0], late]).endswith("to affect the latencies in 1 of 2 runs.")
    assert "&lt;b&gt;vm1 (192.0.2.1)" in to_html(Document("t", [*host_blocks(sides)]))


@pytest.mark.long
@pytest.mark.parametrize(("driver_share", "is_tested"), [(0.3, True), (0.9, False)])
def test_a_throughput_that_the_load_driver_limited_tests_no_claim(folder, driver_share, is_tested):
    results = read_results(folder)
    series = results.series["crash.leader"]
    series.measured.append(measured_on_hosts(series.simulated[0], driver_share))
    condition = ["crash.leader.throughput > 1"]
    [evaluation] = evaluate(condition, results).evaluations
    assert bool(evaluation.outcomes) is is_tested
    assert ("load generator" not in evaluation.untested_reason) is is_tested
    assert (results.verdict == "valid") is is_tested
    assert evaluate(["crash.leader.lost-writes = 0"], results).truth is Truth.TRUE


@pytest.mark.long
def test_a_ratio_to_such_a_throughput_tests_no_claim_either(folder):
    results = read_results(folder)
    series, baseline = results.series["crash.leader"], results.series["crash.w2"]
    series.relative_to = baseline
    series.measured.append(measured_on_hosts(series.simulated[0], 0.3))
    baseline.measured.append(measured_on_hosts(baseline.simulated[0], 0.9))
    assert evaluate(["crash.leader.throughput > 0"], results).truth is Truth.TRUE
    condition = ["crash.leader.ratio.throughput > 0"]
    [evaluation] = evaluate(condition, results).evaluations
    assert evaluation.truth is Truth.UNTESTED
    assert evaluation.untested_reason.endswith(f"throughput of {baseline.name}")


@pytest.mark.long
def test_a_violation_counts_only_if_no_machine_was_lost(folder):
    history = read_history(next(folder.glob("runs/*/leader")))
    history.samples[-1].differing = ["k0001"]
    assert analyse(history).verdict == "violated"
    history.machine.failure = "the Dask worker was lost"
    assert analyse(history).verdict == "unknown"

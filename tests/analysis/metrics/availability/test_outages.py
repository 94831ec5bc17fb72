"""An outage means that requests were not served, whatever the request rate."""

from random import Random

import pytest

from replication import api
from replication.analysis.analyse import analyse, judge
from replication.analysis.headline.compose import build_headline
from replication.analysis.metrics.availability.normal_latency import normal_latency_ns
from replication.analysis.metrics.lookup import metric_value
from replication.checker.findings import Verdict
from replication.checker.view import View
from replication.experiments.batch.runs import PlannedRun
from replication.plan.model import Expectation
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.histories import FAIL, MS, OK, UNKNOWN, Script
from tests.support.shortcuts import simulate_each

RATES = {"leader-crash": 150, "leader-pause": 150, "wan-leader-crash": 100}
OUTAGE = "[{system} was unavailable for writes for {write-outage}]."


def poisson(rate, seed=1, until_ms=4_000):
    """Yield arrival times in milliseconds."""
    rng, now = Random(seed), 0.0
    while (now := now + rng.expovariate(rate / 1_000)) < until_ms:
        yield now


def write_availability(script):
    return analyse(script.history).availability["writes"]


@pytest.mark.long
@pytest.mark.core_cases("1-2", "1-150", "300-2", "300-150")
@pytest.mark.parametrize("rate", [2, 15, 150, 600])
@pytest.mark.parametrize("latency_ms", [1, 300])
def test_neither_idle_time_nor_normal_latency_is_an_outage(rate, latency_ms):
    script = Script(load_ms=4_000)
    for number, due in enumerate(poisson(rate)):
        script.write("c1", f"k{number % 20}", due, due + latency_ms)
    assert write_availability(script).longest_outage_ns == 0


@pytest.mark.long
@pytest.mark.parametrize("rate", [40, 150, 600])
def test_an_outage_lasts_from_the_fault_until_a_request_is_served(rate):
    script = Script(load_ms=4_000)
    script.fault("pause", ["n1"], 2_000, 2_500)
    for number, due in enumerate(poisson(rate)):
        script.write("c1", f"k{number % 20}", due, 2_501 if 1_999 < due < 2_500 else due + 1)
    result = write_availability(script)
    assert result.longest_outage_ns == 501 * MS
    assert result.outage_resolution_ns == pytest.approx(max(50, 4_000 / rate) * MS, rel=0.2)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("failing", [0.2, 0.5, 0.7])
def test_a_run_of_failures_in_a_partially_available_cluster_is_no_outage(seed, failing):
    script, rng = Script(register=False, load_ms=4_000), Random(f"failures {seed}")
    script.fault("kill", ["n1"], 1_000, 3_000)
    for number, due in enumerate(poisson(60, seed)):
        failed = 1_000 < due < 3_000 and rng.random() < failing
        script.write("c1", f"k{number % 20}", due, due + 1, **({"outcome": FAIL} if failed else {}))
    assert write_availability(script).longest_outage_ns == 0


def test_a_rejected_compare_and_set_was_served():
    script = Script(load_ms=1_000)
    for due in range(0, 1_000, 5):
        script.write("c1", "k", due, due + 1, outcome=FAIL, error="Conflict")
    result = write_availability(script)
    assert (result.longest_outage_ns, result.unserved) == (0, 0)


def test_a_read_modify_write_is_due_when_its_read_is_due():
    script = Script(load_ms=1_000, read_modify_write=True)
    script.fault("pause", ["n1"], 300, 600)
    for due in range(0, 1_000, 10):
        read_ms = 601 if 300 <= due < 600 else due + 1
        script.read(f"c{due}", "k", due, read_ms)
        script.write(f"c{due}", "k", read_ms + 0.001, read_ms + 1)
    side = analyse(script.history)
    assert metric_value(side, "write-outage") == pytest.approx(302 * MS, abs=MS)
    assert metric_value(side, "write-max") == pytest.approx(302, abs=1)


@pytest.mark.long
def test_a_closed_loop_has_an_outage_while_all_its_clients_are_blocked():
    script = Script(register=False, load_ms=1_000, closed_loop=True)
    for due in (*range(0, 300, 2), *range(700, 1_000, 2)):
        script.write("c1", "k", due, due + 1)
    script.write("c1", "k", 300, 699, outcome=UNKNOWN)
    assert write_availability(script).longest_outage_ns == 401 * MS


def test_a_side_without_an_outage_says_so_instead_of_giving_zero():
    script = Script(register=False, load_ms=1_000)
    for due in range(0, 1_000, 10):
        script.write("c1", f"k{due}", due, due + 1, **({} if due % 500 else {"outcome": UNKNOWN}))
    sides = {"leaderless": analyse(script.history)}
    expected = "Dynamo had no write outage. Failed writes: Dynamo 2 of 100."
    assert build_headline(OUTAGE, sides) == expected
    assert (
        build_headline("No write was served [for {write-outage} with {system}].", sides) == expected
    )


def assert_outage_matches_the_timeline(side):
    [failover] = side.failovers
    first_write_ns = metric_value(side, "first-write")
    result = side.availability["writes"]
    assert failover.write_outage_ns == result.longest_outage_ns
    assert abs(result.longest_outage_ns - first_write_ns) <= result.outage_resolution_ns


@pytest.mark.long
@pytest.mark.core_cases("leader-crash-0.25")
@pytest.mark.parametrize("factor", [0.25, 1, 4])
@pytest.mark.parametrize("name", RATES)
def test_the_outage_agrees_with_the_failover_timeline(name, factor):
    """Odd seeds read before they write, and even seeds do not. Dynamo runs one of each."""
    wanted = [
        PlannedRun(
            api.load_scenario(
                name,
                [
                    f"rate={RATES[name] * factor:g}/s",
                    f"read_before_write={'true' if seed % 2 else 'false'}",
                ],
            ),
            seed,
            ["leader", "leaderless"] if seed <= 2 else ["leader"],
            load_only=True,
        )
        for seed in range(1, 6)
    ]
    for run in simulate_each(wanted, runs=None, workers=1):
        assert_outage_matches_the_timeline(run.sides["leader"])
        if dynamo := run.sides.get("leaderless"):
            assert metric_value(dynamo, "write-outage") == 0, run.seed


@pytest.mark.extended
@pytest.mark.processes
def test_the_outage_agrees_with_the_failover_timeline_on_real_processes(tmp_path):
    short = ["run.duration=5s", "fault[1].at=2s", "fault[1].for=2s", "cluster.nodes=3"]
    run = api.run(api.load_scenario("leader-crash", short), ["leader"], runs=tmp_path)
    side = run.sides["leader"]
    [failover] = side.failovers
    # A busy machine may stall again later, so the longest outage of the run is not compared.
    difference_ns = failover.write_outage_ns - metric_value(side, "first-write")
    resolution_ns = side.availability["writes"].outage_resolution_ns
    assert abs(difference_ns) <= resolution_ns or side.machine.too_busy


def failover_script(writes_ms, elected_ms=2_340, **fields):
    """Return a crash of the leader at 2 s, with a read every 50 ms and these writes."""
    script = Script(load_ms=4_000, **fields)
    script.role(0, "n1", "leader", 1)
    script.fault("kill", ["n1"], 2_000, 3_000)
    script.role(elected_ms, "n2", "leader", 2)

    def end_ms(due):
        return elected_ms + 2 if 2_000 <= due <= elected_ms else due + 1

    for due in range(5, 4_000, 50):
        script.read("c2", "other", due, end_ms(due))
    for due in writes_ms:
        script.write("c1", "k", due, end_ms(due))
    return script


def limit_verdict(side, name, below_ms):
    expectation = Expectation("limit", Family(side.family), measure=name, below=below_ms * MS)
    [result] = judge([expectation], {side.family: side})
    return result.verdict


@pytest.mark.parametrize("name", ["write-outage", "failover-write-outage"])
@pytest.mark.parametrize(("elected_ms", "due_ms"), [(2_340, 2_010), (2_340, 2_339), (2_020, 2_010)])
def test_one_write_that_waits_for_a_failover_proves_an_outage(name, elected_ms, due_ms):
    side = analyse(failover_script([500, due_ms, 3_500], elected_ms).history)
    assert metric_value(side, name) == (elected_ms + 2 - 2_000) * MS
    assert limit_verdict(side, name, 15) is Verdict.VIOLATED
    assert limit_verdict(side, name, 400) is Verdict.VALID


@pytest.mark.parametrize("name", ["write-outage", "failovers.0.write_outage_ns"])
def test_a_failover_during_which_no_write_was_due_is_not_denied(name):
    side = analyse(failover_script([500, 2_700, 3_500]).history)
    assert metric_value(side, name) is None
    assert limit_verdict(side, name, 100) is Verdict.UNKNOWN
    assert "no write outage" not in build_headline(OUTAGE, {"leader": side})


@pytest.mark.parametrize("name", ["write-outage", "failover-write-outage"])
def test_the_next_served_write_limits_an_outage_that_no_write_observed(name):
    """The failover takes from 2,000 to 2,340 ms, but service is only seen again at 2,700 ms."""
    side = analyse(failover_script([500, 2_700, 3_500]).history)
    assert limit_verdict(side, name, 500) is Verdict.UNKNOWN
    assert limit_verdict(side, name, 750) is Verdict.VALID


@pytest.mark.parametrize("name", ["write-outage", "failover-write-outage"])
def test_an_unobserved_outage_has_no_limit_if_no_write_follows_it(name):
    side = analyse(failover_script([500, 1_500]).history)
    assert metric_value(side, name) is None
    assert limit_verdict(side, name, 60_000) is Verdict.UNKNOWN


def test_a_read_that_needs_no_leader_does_not_wait_for_the_election():
    script = Script(load_ms=4_000)
    script.role(0, "n1", "leader", 1)
    script.fault("pause", ["n1"], 2_000, 3_000)
    script.role(2_340, "n2", "leader", 2)
    for due in range(0, 4_000, 100):
        script.read("c1", "k", due, due + (80 if due == 2_300 else 1), consistency="local")
    assert metric_value(analyse(script.history), "read-outage") == 0


def test_the_reads_prove_an_outage_of_the_rare_writes_without_a_leader():
    script = Script(register=False, load_ms=4_000)
    script.fault("kill", ["n1", "n2", "n3"], 2_000, 2_600)
    for due in range(5, 4_000, 20):
        script.read("c2", "other", due, due + 1, **({"outcome": FAIL} if 2e3 < due < 2.6e3 else {}))
    for due, outcome in ((500, OK), (2_300, FAIL), (2_699, OK)):
        script.write("c1", "k", due, due + 1, outcome=outcome)
    result = write_availability(script)
    assert (result.longest_outage_ns, result.longest_possible_ns) == (606 * MS, 700 * MS)


@pytest.mark.parametrize("next_ms", [3_500, 6_000, 29_000])
def test_the_idle_time_after_a_failover_is_no_part_of_its_outage(next_ms):
    tables = {
        "run": {"duration": "30s", "warmup": "0s", "side": "leader"},
        "cluster": {"nodes": 3},
        "workload": {"kind": "explicit", "operation": []},
        "fault": [{"kind": "pause", "target": "leader", "at": "1s"}],
    }
    for at_ms in (500, 1_050, next_ms):
        write = {"client": "c1", "at": f"{at_ms}ms", "kind": "put", "key": "k", "value": f"{at_ms}"}
        tables["workload"]["operation"].append(write)
    history = simulate(read_scenario(tables, "idle", "idle").plan, Family.LEADER).history
    _, timed_out, _ = (op for op in history.operations if op.kind.is_write)
    assert timed_out.outcome is UNKNOWN
    waited_ns = timed_out.complete_ns - timed_out.intended_ns
    assert waited_ns <= metric_value(analyse(history), "write-outage") <= waited_ns + 51 * MS


def test_the_idle_time_between_two_outages_joins_neither():
    script = Script(register=False, load_ms=20_000)
    for start in (2_000, 15_000):
        script.fault("pause", ["n1"], start, start + 1_500)
        for due in range(start, start + 1_000, 10):
            script.write("c1", "k", due + 1, due + 2, outcome=FAIL)
    for due in (*range(0, 1_990, 10), *range(16_000, 20_000, 10)):
        script.write("c1", "k", due, due + 1)
    assert write_availability(script).longest_outage_ns == pytest.approx(1_000 * MS, rel=0.02)


def test_a_limit_does_not_pass_on_a_gap_that_may_be_an_outage():
    """Two failures in a row can be chance, or 600 ms without service."""
    script = Script(register=False, load_ms=4_000)
    script.fault("pause", ["n1"], 2_000, 3_500)
    for due in range(199, 4_000, 200):
        script.write("c1", "k", due, due + 1, outcome=FAIL if 2_000 < due < 2_500 else OK)
    side = analyse(script.history)
    assert metric_value(side, "write-outage") == 0
    assert limit_verdict(side, "write-outage", 500) is Verdict.UNKNOWN
    assert limit_verdict(side, "write-outage", 700) is Verdict.VALID


def test_the_normal_latency_is_that_of_the_requests_before_the_fault_however_few():
    script = failover_script([500, *range(2_010, 2_340, 30), 3_500])
    view = View(script.history)
    assert set(normal_latency_ns(view).tolist()) == {1.5 * MS}


def test_one_slow_request_does_not_raise_the_normal_latency():
    script = Script(load_ms=1_000)
    for due in range(0, 1_000, 50):
        script.write("c1", f"k{due}", due, due + (400 if due == 100 else 2))
    assert set(normal_latency_ns(View(script.history)).tolist()) == {3 * MS}


@pytest.mark.long
@pytest.mark.core_cases("1")
@pytest.mark.parametrize("seed", range(1, 13))
def test_a_leader_crash_is_never_without_an_outage_at_any_rate_mix_and_distance(seed):
    rng = Random(seed)
    writes = rng.choice([0.03, 0.1, 0.5, 0.97])
    regions = rng.choice([[], ["Frankfurt", "London", "Dublin"]])
    tables = {
        "title": "Crash",
        "question": "How long?",
        "run": {"duration": "3500ms", "warmup": "200ms", "seed": seed},
        "cluster": {"nodes": 3, **({"regions": regions} if regions else {})},
        "workload": {
            "arrival": {"kind": "open", "rate": f"{rng.choice([10, 30, 100])}/s"},
            "mix": {"get": round(1 - writes, 2), "put": writes},
        },
        "fault": [{"kind": "kill", "target": "leader", "at": f"{rng.randrange(400, 1_500)}ms"}],
    }
    plan = read_scenario(tables, "crash", "crash.toml").plan
    side = analyse(simulate(plan, Family.LEADER).history)
    for name in "write-outage", "read-outage":
        assert metric_value(side, name) != 0
        assert limit_verdict(side, name, 100) is not Verdict.VALID


def test_an_outage_includes_the_time_in_which_requests_were_waiting_already():
    """An isolated leader serves reads with its lease, while the other clients wait."""
    script = Script(load_ms=4_000)
    script.role(0, "n1", "leader", 1)
    script.fault("partition", ["n1"], 2_000, 3_000)
    script.role(2_400, "n2", "leader", 2)
    for due in (500, 2_199, 3_500):
        script.read("c1", "k", due, due + 1)
    script.read("c2", "k", 2_010, 2_402)
    assert metric_value(analyse(script.history), "read-outage") == 202 * MS


def test_an_overlap_of_faults_in_which_nothing_was_served_is_not_denied():
    script = Script(register=False, load_ms=4_000)
    script.fault("kill", ["n1"], 1_000, 2_000)
    script.fault("kill", ["n2"], 1_750, 3_000)
    for due in range(0, 4_000, 200):
        script.write("c1", "k", due, 2_050 if due == 1_800 else due + 1)
    assert metric_value(analyse(script.history), "write-outage") is None


@pytest.mark.long
@pytest.mark.processes
def test_a_known_election_timeout_shows_in_the_failover_of_real_processes(tmp_path):
    settings = ["run.duration=3500ms", "fault[1].at=1200ms", "fault[1].for=2s", "cluster.nodes=3"]
    timeouts = ["election_timeout_min=900ms", "election_timeout_max=1200ms"]
    scenario = api.load_scenario("leader-crash", [*settings, *timeouts, "expect=[]", "moment=[]"])
    side = api.run(scenario, ["leader"], runs=tmp_path).sides["leader"]
    # The timeout began with the leader's last message, at most one heartbeat before its crash.
    least_ns = 900 * MS - side.failovers[0].prediction.heartbeat_ns
    figures_ns = [metric_value(side, name) for name in ("detected", "elected", "write-outage")]
    assert least_ns <= min(figures_ns) or side.machine.too_busy


def test_a_failover_is_timed_from_the_first_fault_that_silenced_the_leader():
    first = {"kind": "partition", "target": "leader", "at": "300ms"}
    later = {"target": "previous", "at": "400ms"}
    tables = {
        "run": {"duration": "1200ms", "warmup": "0s", "side": "leader"},
        "cluster": {"nodes": 3},
        "workload": {"arrival": {"kind": "open", "rate": "40/s"}},
        "fault": [first, {"kind": "pause", **later}, {"kind": "clock", "offset": "1s", **later}],
    }
    side = analyse(simulate(read_scenario(tables, "two", "two").plan, Family.LEADER).history)
    elected = [f"failovers.{n}.steps.elected.after_fault_ns" for n in range(len(side.failovers))]
    from_first, from_pause = (metric_value(side, path) for path in elected)
    assert (from_first > 250 * MS, from_pause) == (True, None)

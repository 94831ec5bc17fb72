"""A remedy is a result: its printed command confirms it, and it breaks no limit that was met."""

import csv
import json
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.cli import setup_report as command_line
from replication.experiments.built_in.failover.page import FailoverPage
from replication.experiments.built_in.failover.remedies import usual_changes
from replication.experiments.built_in.shared import execute, storage
from replication.experiments.built_in.shared.limits import describe_limit
from tests.support.harness.failover_page import limit, plan

pytestmark = pytest.mark.long
LATEST = Path("runs/latest")
LOAD = '[workload]\narrival = { kind = "open", rate = "60/s" }\n'
UPDATES = f"{LOAD}read_before_write = true\n"
LEADER, LEADERLESS = 'run.side = "leader"\n', 'run.side = "leaderless"\n'
REGIONS = 'cluster.regions = ["Frankfurt", "Dublin", "Virginia"]\n'
STANDBYS = f'{LEADER}cluster.leader = "primary_backup"\nleader.primary_backup.mode = "async"\n'
NO_LOSS, FRESH = limit("lost-writes", equals=0), limit("stale-reads", equals=0)
# Each setup has the row in which it misses, and the first remedy.
MISSES = {
    "slow leader": (
        f"{LEADER}{LOAD}{limit('write-p90', below='50ms')}",
        *("slow-network", "Move the leadership away"),
    ),
    "clock": (f"{LEADERLESS}{LOAD}{NO_LOSS}", "none", "Use compare-and-set"),
    "asynchronous": (STANDBYS + LOAD + NO_LOSS, "node-isolation", "Replicate synchronously"),
    "W=1": (f"{LEADERLESS}leaderless.dynamo.w = 1\n{UPDATES}{FRESH}", "none", "Use W=R=2"),
    "outage": (
        f"{LEADER}{LOAD}{limit('write-outage', below='500ms')}",
        *("node-crash", "Halve the election timeout"),
    ),
    "local reads": (
        f'{LEADER}{LOAD}consistency.leader.get = "local"{FRESH}',
        *("none", "Use linearizable reads"),
    ),
    "W=3": (
        f"{LEADERLESS}leaderless.dynamo.w = 3\n{LOAD}{limit('writes-acknowledged', above='90%')}",
        *("node-crash", "Use W=R=2"),
    ),
    "plain driver": (
        f'{LEADERLESS}{LOAD}route = "plain"{limit("read-p90", below="20ms")}',
        *("node-hang", "Use a driver with health checks"),
    ),
    "far leader": (
        f'{LEADER}{REGIONS}leader.raft.priority = "Virginia"\n{LOAD}placement = ["n1", "n2"]'
        + limit("write-p90", below="100ms"),
        *("none", "Put the leader in Frankfurt"),
    ),
    "no fsync": (
        f'{LEADER}cluster.sync = "off"\n{LOAD}{NO_LOSS}',
        "none",
        "Sync each write to the disk",
    ),
    "contention": (
        f'{LEADER}{UPDATES}update = "compare-and-set"\nkeys.count = 2\nmix.put = 1.0\n'.replace(
            '"60/s"', '"200/s"'
        )
        + limit("writes-acknowledged", above="95%"),
        *("none", "Retry a refused update up to 10 times"),
    ),
    "model": (
        f'{LEADERLESS}cluster.leaderless = "like:cassandra"\n{LOAD}'
        + 'consistency.leaderless = { get = "all", put = "quorum" }'
        + limit("reads-acknowledged", above="90%"),
        *("node-crash", "Use W=R=2"),
    ),
}
IN_GATE = "slow leader", "clock", "outage"


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(execute, "find_examples", lambda *_: [])


def invoke(*arguments):
    return CliRunner().invoke(main, [*arguments, "--workers", "1"], catch_exceptions=False)


def report(text, *options):
    Path("mine.toml").write_text(text, encoding="utf-8")
    printed = invoke("simulate", "failover", "mine.toml", *options)
    return printed, FailoverPage(storage.read_report(LATEST))


@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=[pytest.mark.extended] * (name not in IN_GATE)) for name in MISSES],
)
def test_the_printed_command_confirms_each_remedy(name, monkeypatch):
    text, row, action = MISSES[name]
    printed, page = report(text, "--fault", row)
    [found] = page.help
    assert (printed.exit_code, found.remedies[0].action) == (1, action)
    assert len(found.remedies) <= 2
    monkeypatch.setattr(FailoverPage, "find_help", staticmethod(lambda *_: []))
    for remedy in found.remedies:
        assert remedy.command in printed.stdout
        [promised] = remedy.judgements
        arguments = shlex.split(remedy.command)[1:]
        if not remedy.tests_all_faults:
            [run] = csv.DictReader(invoke(*arguments, "--format", "csv").stdout.splitlines())
            assert float(run[promised.limit.name]) == pytest.approx(promised.value)
            continue
        [column] = json.loads(invoke(*arguments, "--format", "json").stdout)["columns"]
        own, [fault] = (
            describe_limit(promised.limit),
            {each.row.fault for each in page.answers[0].cells[-1:]},
        )
        if promised.limit.is_on_data:
            assert column["limits"][own] == promised.verdict == "valid"
            continue
        cells = (
            e for e in column["cells"] if (e["fault"], e["scope"]) == (fault.effect, fault.scope)
        )
        [confirmed] = (each["limits"][own] for each in cells if own in each["limits"])
        assert (confirmed["verdict"], confirmed["figure"]) == ("valid", promised.figure)


def test_no_remedy_gives_up_a_limit_that_was_met_and_the_closest_says_so():
    text = f"{LEADER}{REGIONS}{LOAD}mix.get = 1.0{limit('read-p90', below='5ms')}"
    [[local]] = (each.remedies for each in report(text, "--fault", "none")[1].help)
    assert local.is_sufficient
    assert "Reads can then be stale, because a replica can lag." in local.costs
    printed, page = report(text + '[[expect]]\ncheck = "linearizability"', "--fault", "none")
    [[closest]] = (each.remedies for each in page.help)
    assert (closest.is_sufficient, closest.action != local.action) == (False, True)
    assert "came closest" in " ".join(printed.stdout.split())


def test_no_election_timeout_is_offered_that_is_too_short_for_the_round_trips(tmp_path):
    text = f"{LEADER}{REGIONS}{LOAD}{limit('write-outage', below='100ms')}"
    setup = plan(tmp_path, text)[2][0].setup
    assert [*usual_changes(setup, setup.limits)] == []


@pytest.mark.extended
def test_a_slow_network_does_not_hide_the_remedy_for_another_fault():
    regions = 'cluster = { nodes = 3, regions = ["Frankfurt", "Dublin", "London"] }\n'
    text = f"{LEADER}{regions}{LOAD}mix.get = 1.0{limit('read-p90', below='50ms')}"
    _, page = report(text, "--fault", "node-crash,slow-network")
    crash, slow = page.help
    assert ("crashes" in crash.circumstance, "slow" in slow.circumstance) == (True, True)
    assert crash.remedies[0].is_sufficient


def test_a_miss_names_the_region_that_it_hits(monkeypatch):
    monkeypatch.setattr(FailoverPage, "find_help", staticmethod(lambda *_: []))
    _, page = report(
        f"{LEADER}{REGIONS}{LOAD}{limit('write-p90', below='80ms')}", "--fault", "none"
    )
    [result] = page.answers[0].results.values()
    affected = result.deciding[0].judgement.affected
    assert (affected.region, affected.in_region) == ("Virginia", affected.count)
    assert affected.count / affected.total == pytest.approx(1 / 3, abs=0.1)


def test_chosen_faults_limit_the_verdict_and_a_pipe_gets_progress(monkeypatch):
    monkeypatch.setattr(command_line, "_PIPE_INTERVAL_S", 0.01)
    text = LEADER + LOAD + limit("write-p90", below="50ms")
    printed, page = report(text, "--fault", "node-restart")
    assert [case.id for case in page.report.cases] == ["control.leader", "restart.leader"]
    assert (printed.exit_code, "in the chosen faults" in printed.stdout) == (0, True)
    assert printed.stderr.count(" runs") > 1
    refused = invoke("simulate", "failover", "mine.toml", "--fault", "zone-loss")
    assert (refused.exit_code, "slow-network" in refused.stderr) == (2, True)
    assert invoke("simulate", "conflicts", "--fault", "node-crash").exit_code == 2


def test_a_miss_is_printed_before_the_other_rows_run():
    text = LEADER + LOAD + limit("write-p50", below="1us")
    printed, _ = report(text, "--fault", "node-restart")
    [line] = (each for each in printed.stderr.splitlines() if " misses " in each)
    assert line.endswith("without a fault.")


def test_capacity_points_to_a_list_of_rates_for_a_file_with_limits(monkeypatch):
    def interrupted(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr("replication.cli.suites.execute_suite", interrupted)
    Path("mine.toml").write_text(LOAD + NO_LOSS, encoding="utf-8")
    expected = "simulate failover mine.toml --set workload.arrival.rate=60/s,120/s,240/s"
    assert expected in invoke("simulate", "capacity", "mine.toml").stderr

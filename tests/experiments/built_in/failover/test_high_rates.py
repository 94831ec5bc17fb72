"""A high request rate: shared runs, reduced samples, the preliminary page, and our nodes' limit."""

import shlex
from contextlib import closing
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.errors import ConfigError
from replication.experiments.batch.execute import Batch
from replication.experiments.built_in.failover import cases
from replication.experiments.built_in.failover.page import FailoverPage
from replication.experiments.built_in.shared import execute, storage
from replication.experiments.built_in.shared.records import Effect
from replication.experiments.built_in.shared.timing import rate_of
from tests.support.harness import conflict_report
from tests.support.harness.failover_page import cell, limit, lines, plan, simulate

pytestmark = pytest.mark.long
LEADER = 'run.side = "leader"\n'


def load(rate, writes=0.5):
    mix = f"{{ get = {1 - writes:g}, put = {writes} }}"
    return f'\n[workload]\narrival = {{ kind = "open", rate = "{rate}/s" }}\nmix = {mix}\n'


def test_a_zone_with_one_node_shares_the_run_of_that_node(tmp_path):
    page = simulate(tmp_path, f"cluster.zones = 3{load(100)}", ["crash", "zone-crash"])
    assert sum(len(case.runs) for case in page.report.cases) == 2
    for column in (0, 1):
        assert lines(page, "Zone is lost", column) == lines(page, "Node crashes", column)
    assert page.report.missing == 0


@pytest.mark.parametrize(
    ("text", "targets"),
    [
        ('cluster = { nodes = 6, regions = ["Paris", "Tokyo"] }', [["Paris", "Tokyo"], ["Paris"]]),
        ('cluster = { nodes = 5, regions = ["Paris", "Tokyo"] }', [["Paris", "Tokyo"]] * 2),
        (
            'cluster = { nodes = 6, regions = ["Paris", "Tokyo"] }\nworkload.placement = ["n2"]',
            [["Paris", "Tokyo"]] * 2,
        ),
    ],
    ids=["alike", "other sizes", "other clients"],
)
def test_only_regions_that_are_alike_stand_for_each_other(tmp_path, text, targets):
    _, report, _ = plan(tmp_path, text)
    lost = [case for case in report.cases if case.id.startswith("region-crash")]
    assert [[c.target for c in lost if c.column == column] for column in (0, 1)] == targets


@pytest.mark.parametrize(
    ("rate", "writes", "expected"),
    [(2000, 0.1, (100, 100)), (2000, 0.01, (20, 100)), (900, 1, (100, 0)), (300, 0.5, (150, 150))],
)
def test_a_timer_is_sampled_with_at_most_100_writes_per_second(tmp_path, rate, writes, expected):
    _, _, experiments = plan(tmp_path, LEADER + load(rate, writes))
    [crash] = (each for each in experiments if each.case.id == "crash.leader")
    whole, *samples = (
        crash.scenario_of(job, real=False).plan for job in crash.missing_runs(real=False)
    )
    assert (rate_of(whole), len(samples)) == (rate, 1)
    for each in samples:
        writes_per_s = rate_of(each) * each.workload.write_fraction
        assert (writes_per_s, rate_of(each) - writes_per_s) == pytest.approx(expected)


def test_only_the_users_rate_gives_the_number_of_failed_requests(tmp_path):
    text = LEADER + load(600) + limit("unserved-writes", below=10_000)
    found = cell(simulate(tmp_path, text, ["pause"], seeds=range(1, 3)), "Node hangs")
    [outcome] = found.outcomes
    whole, sample = outcome.runs
    assert (whole.other_rate_per_s, sample.other_rate_per_s) == (0, 200)
    assert len(outcome.outages[1]) == 2
    assert f"{whole.failed_at_first.count} failed" in found.lines[0].rest
    assert (len(whole.judgements), len(sample.judgements)) == (1, 0)


def test_a_long_report_first_writes_a_preliminary_page_that_ctrl_c_keeps(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    faults_of, attempt = cases.faults_of, Batch.attempt
    kept = Effect.NONE, Effect.CRASH
    monkeypatch.setattr(
        cases, "faults_of", lambda *a: [e for e in faults_of(*a) if e[0].effect in kept]
    )
    monkeypatch.setattr(cases, "_CPU_S_WITHOUT_PREVIEW", 0)
    monkeypatch.setattr(execute, "_EARLY_PAGE_S", 0)
    pages = []

    def interrupted(self, planned):
        with closing(attempt(self, planned)) as outcomes:
            yield next(outcomes)
            assert not Path("runs/latest/report.html").exists()
            yield next(outcomes)
            pages.append(Path("runs/latest/report.html").read_text(encoding="utf-8"))
        raise KeyboardInterrupt

    Path("mine.toml").write_text(LEADER + load(600), encoding="utf-8")
    command = ["simulate", "failover", "mine.toml", "--seeds", "1-2", "--workers", "1"]
    with monkeypatch.context() as patch:
        patch.setattr(Batch, "attempt", interrupted)
        printed = CliRunner().invoke(main, command, catch_exceptions=False)
    assert (printed.exit_code, "preliminary" in printed.stderr) == (130, True)
    page = FailoverPage(storage.read_report(Path("runs/latest")))
    [warning] = page.warnings()
    assert "200 operations/s" in warning
    assert "preliminary" in pages[0]
    assert (page.verdict, page.report.missing) == ("unknown", 2)
    assert lines(page, "Node crashes")[-1].startswith("then p99")
    assert CliRunner().invoke(main, ["simulate", "--resume", "--workers", "1"]).exit_code == 0
    page = FailoverPage(storage.read_report(Path("runs/latest")))
    [outcome] = cell(page, "Node crashes").outcomes
    assert ([*page.warnings()], outcome.steady_run.other_rate_per_s, len(outcome.runs)) == (
        [],
        0,
        2,
    )


@pytest.mark.parametrize("planner", [plan, conflict_report.plan], ids=["failover", "conflicts"])
def test_a_rate_that_our_nodes_cannot_serve_is_refused_with_one_that_works(tmp_path, planner):
    text = 'run.side = "leaderless"\nsimulation.processor.request = "1ms"' + load(100)
    with pytest.raises(ConfigError, match="Python nodes") as raised:
        planner(tmp_path, text, overrides=["rate=8000/s"])
    *_, option, override = shlex.split(raised.value.problems[-1])
    assert (option, raised.value.problems[-1].count("rate=")) == ("--set", 1)
    _, _, [first, *_] = planner(tmp_path, text, overrides=[override])
    assert 200 <= rate_of(first.setup.plan) <= 2000

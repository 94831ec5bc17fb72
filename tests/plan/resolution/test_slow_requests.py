"""Both sides have one threshold of a slow request, which a harmless fault does not exceed."""

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.errors import ConfigError
from replication.plan.load import load_scenario
from replication.plan.metrics import metric_label
from replication.plan.scenario import read_scenario
from replication.report.documents.html import to_html
from replication.report.notes.collect import collect_notes
from replication.report.pages.run_report import run_report
from tests.support.own_scenarios import simulate_text, summary_text

MS = 1_000_000
NEAR, FAR = ["London", "Paris", "Dublin"], ["Frankfurt", "Virginia", "Oregon"]
FAR_UPDATES = {"cluster": {"regions": FAR}, "workload": {"read_before_write": True}}


@pytest.mark.parametrize(
    ("tables", "expected_ms"),
    [
        ({}, 50),
        ({"cluster": {"regions": ["Tokyo"]}, "workload": {"kind": "counter"}}, 50),
        ({"cluster": {"regions": NEAR}}, 100),
        ({"cluster": {"regions": NEAR}, "workload": {"kind": "counter"}}, 150),
        ({"cluster": {"regions": FAR}}, 500),
        ({**FAR_UPDATES, "run": {"operation_timeout": "2s"}}, 1_000),
        (FAR_UPDATES, 500),  # half of the timeout
        ({"cluster": {"regions": FAR}, "run": {"slow_request": "120ms"}}, 120),
        ({"simulation": {"network": {"delay": "20ms"}}}, 150),
        ({"simulation": {"network": {"client_delay": "30ms"}}}, 200),
    ],
)
def test_the_threshold_follows_from_the_round_trips_unless_it_is_set(tables, expected_ms):
    workload = {"arrival": {"kind": "closed"}, **tables.get("workload", {})}
    plan = read_scenario(tables | {"workload": workload}, "mine", "mine.toml").plan
    assert plan.timing.slow_request_ns == expected_ms * MS


@pytest.mark.parametrize(
    "change", ["run.side=leaderless", "run.control=true", "cluster.leader=like:redis-sentinel"]
)
@pytest.mark.parametrize("setting", [f"cluster.regions={FAR}", "slow_request=500ms"])
def test_a_single_side_a_control_run_and_a_stretched_run_have_the_same_threshold(setting, change):
    plan = load_scenario("single-fault", [setting, change]).plan
    assert plan.timing.slow_request_ns == 500 * MS
    assert "over 500 ms" in plan.answer


@pytest.mark.parametrize("value", ["0s", "-1ms", "50", "soon"])
def test_a_threshold_must_be_a_positive_duration(value):
    with pytest.raises(ConfigError, match=r"run\.slow_request"):
        load_scenario("single-fault", [f"run.slow_request={value}"])


def test_a_label_states_a_threshold_only_if_all_runs_have_it():
    assert metric_label("fault2-slow", [200 * MS] * 2).endswith("fault 2 that took over 200 ms")
    assert metric_label("fault2-slow", [50 * MS, 200 * MS]).endswith("fault 2 that were slow")


@pytest.mark.long
@pytest.mark.parametrize(
    ("regions", "leader", "leaderless", "workload"),
    [
        (FAR, "raft", "dynamo", 'kind = "register"'),
        (NEAR, "primary_backup", "dynamo", 'kind = "counter"'),
        (["Tokyo", "Singapore"], "sharded", "epaxos", "read_before_write = true"),
    ],
)
def test_a_harmless_fault_disrupts_no_client(tmp_path, regions, leader, leaderless, workload):
    text = f"""
run = {{ duration = "3s", warmup = "1s" }}
cluster = {{ nodes = 3, regions = {regions}, leader = "{leader}", leaderless = "{leaderless}" }}
workload = {{ arrival = {{ kind = "open", rate = "30/s" }}, {workload} }}
fault = [{{ kind = "delay", delay = "1ms", target = "n2", at = "1500ms", for = "1s" }}]
"""
    [run] = simulate_text(tmp_path, text)
    for side in run.sides.values():
        assert metric_value(side, "fault-failed-or-slow") == 0
        assert metric_value(side, "fault-client-downtime") == 0


@pytest.mark.long
def test_reports_state_the_threshold_and_warn_if_it_differs(tmp_path):
    text = """
measures = ["fault-failed-or-slow"]
run = { duration = "1500ms", warmup = "200ms", side = "leader" }
workload = { arrival = { kind = "open", rate = "50/s" } }
fault = [{ kind = "kill", target = "leader", at = "500ms" }]
variant = [
  { name = "strict", set = ["slow_request=20ms"] },
  { name = "lenient", set = ["slow_request=900ms"] },
]
"""
    strict, lenient = simulate_text(tmp_path, text)
    assert metric_value(strict.sides["leader"], "fault-slow") > 0
    assert metric_value(lenient.sides["leader"], "fault-slow") == 0
    for shown in summary_text(strict), to_html(run_report(strict)):
        assert "over 20 ms" in shown
        assert "over 50 ms" not in shown
        assert "were slow" not in shown
    assert "slow-thresholds" not in [note.kind for note in collect_notes([strict])]
    assert "20 ms (strict) and 900 ms (lenient)" in summary_text(strict, lenient)

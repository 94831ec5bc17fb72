"""A scenario that would run for days is refused, and the message says how to allow it."""

import json
import re
from pathlib import Path

import pytest

from replication.errors import ConfigError
from replication.plan import load
from replication.plan.load import load_scenario, read_plan
from replication.plan.problems import MESSAGES_MAX
from replication.plan.regions import REGIONS_MAX
from replication.plan.units import toml_value

SLOW = 'workload.arrival={kind="open", rate="1/min"}'
STUTTER = 'fault=[{kind="stutter", at="1s", for="8s", delay="1ns", target="n1"}]'


@pytest.fixture
def path(tmp_path: Path) -> Path:
    path = tmp_path / "s.toml"
    path.write_text('title = "t"\nquestion = "q"\n[workload]\narrival = {kind = "closed"}\n')
    return path


@pytest.mark.parametrize(
    ("overrides", "message"),
    [
        ([SLOW, "run.duration=10h"], "run.duration: 10h is longer than the limit of 6h"),
        (["run.settle=7h"], "run.settle: 7h is longer than the limit of 6h"),
        (["run.operation_timeout=2d"], "run.operation_timeout: 2d is longer than the limit of 6h"),
        (["run.duration=1h", "workload.clients=2"], "the clients may send 7,200,000 operations"),
        (["run.duration=1h", "workload.clients=500"], "the clients may send 36,000,000 operations"),
        ([SLOW, "workload.arrival.rate=100001/s"], "this rate gives 1,000,010 operations"),
        (["leader.raft.heartbeat=1us"], "leader.raft: these settings give 10,000,000 heartbeats"),
        ([STUTTER], "fault[1].delay: this delay gives 4,000,000,000 pauses"),
    ],
)
def test_the_advice_of_a_refusal_allows_the_run(
    path: Path, overrides: list[str], message: str
) -> None:
    with pytest.raises(ConfigError, match=re.escape(message)) as caught:
        load_scenario(path, overrides)
    [problem] = caught.value.problems
    load_scenario(path, [*overrides, problem.partition("to allow it, set ")[2]])


def test_think_time_makes_a_long_closed_loop_small(path: Path) -> None:
    overrides = ["run.duration=6h", "workload.clients=10", "workload.arrival.think=999ms"]
    assert load_scenario(path, overrides).plan.estimated_operations == 216_000


def test_a_stored_plan_opens_whatever_its_size(path: Path) -> None:
    record = load_scenario(path).plan.to_json()
    record["scenario"] |= {"run": {"duration": "2d"}, "swarm": {"faults": [1, 10**6]}}
    path.write_text(json.dumps(record))
    assert read_plan(path).timing.duration_ns == 2 * 86_400 * 10**9


def refusals(path: Path, *overrides: str) -> list[str]:
    """Return the key that each error message names."""
    with pytest.raises(ConfigError) as caught:
        load_scenario(path, overrides)
    return [problem.split(": ")[1] for problem in caught.value.problems]


@pytest.mark.parametrize("key", ["faults", "triggered_faults", "message_faults", "keys"])
def test_a_swarm_range_has_an_upper_limit_in_a_profile_too(path: Path, key: str) -> None:
    assert refusals(path, f"swarm.{key}=[1, 100_000_000]") == [f"swarm.{key}[2]"]
    profile = f'swarm.profile=[{{name="p", weight=100_000_000, {key}=[1, 100_000_000]}}]'
    assert refusals(path, profile) == [f"swarm.profile[1].{key}[2]", "swarm.profile[1].weight"]


def test_too_many_regions_variants_and_faults_get_one_message_each(path: Path) -> None:
    regions = toml_value([f"r{number}" for number in range(2_000)])
    assert refusals(path, f"cluster.regions={regions}") == ["cluster.regions"]
    variants = "".join(f'[[variant]]\nname = "v{n}"\nset = ["w=1"]\n' for n in range(2_000))
    path.write_text(path.read_text() + variants + "[[fault]]\n" * 10_001)
    assert refusals(path) == ["fault", "variant"]


def test_a_repeated_region_counts_once(path: Path) -> None:
    regions = toml_value(["us-east", "eu-west"] * REGIONS_MAX)
    assert load_scenario(path, [f"cluster.regions={regions}"]).plan.regions


def test_errors_beyond_the_limit_are_only_counted(path: Path) -> None:
    homes = toml_value([f"x{number}" for number in range(66)])
    *listed, last = refusals(path, f"workload.placement={homes}")
    assert listed == [f"workload.placement[{number + 1}]" for number in range(MESSAGES_MAX)]
    assert re.findall(r"\d+", last) == [str(66 - MESSAGES_MAX)]


def test_values_that_exceed_the_memory_limit_of_the_process_are_refused(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    gigabyte = ['workload.arrival={kind="open", rate="100/s"}', "workload.value_bytes=1_000_000"]
    monkeypatch.setattr(load, "memory_limit_bytes", lambda: None)
    load_scenario(path, gigabyte)
    monkeypatch.setattr(load, "memory_limit_bytes", lambda: 2 * 10**9)
    assert refusals(path, *gigabyte) == ["workload.value_bytes"]
    load_scenario(path, [*gigabyte, "workload.kind=counter"])  # its values are numbers

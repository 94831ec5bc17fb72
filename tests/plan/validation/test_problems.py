"""All errors in a scenario are reported together, each with its location and a remedy."""

import tomllib
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.plan.load import load_scenario
from replication.plan.scenario import read_scenario
from replication.protocol import Backend
from tests.support.scenarios import VALID_SCENARIO, validation_errors

FAULT = '[[fault]]\nkind = "kill"\nat = "2s"\ntarget = "n1"\n'


def test_a_valid_scenario_has_no_errors() -> None:
    assert validation_errors(VALID_SCENARIO) == []
    assert validation_errors(VALID_SCENARIO + FAULT) == []


def test_five_errors_give_five_lines(tmp_path: Path) -> None:
    path = tmp_path / "five.toml"
    path.write_text("""
title = "Five errors"
question = "Are they all reported?"
[run]
duration = 8
[leaderless.dynamo]
w = 5
[workload]
mix = { get = 0.5, put = 0.6 }
arrival = { kind = "open", rate = "400/s" }
[[fault]]
kind = "kill"
at = "2s"
tagret = "leader"
[[fault]]
kind = "pause"
at = "-1s"
target = "leader"
""")
    with pytest.raises(ConfigError) as caught:
        load_scenario(path)
    assert caught.value.problems == (
        'five.toml: run.duration: 8 has no unit, write "8s" or "8ms"',
        "five.toml: leaderless.dynamo.w is 5, expected 1 to n = 3",
        "five.toml: workload.mix: the fractions sum to 1.1, expected 1",
        'five.toml: fault[1].tagret: unknown key; did you mean "target"?',
        'five.toml: fault[2].at: "-1s" is negative, expected 0s or more',
    )


def replaced(old: str, new: str) -> str:
    assert old in VALID_SCENARIO
    return VALID_SCENARIO.replace(old, new)


FORM = [
    (replaced('title = "Sound"', 'title = ""'), "title: the value is empty, expected text"),
    (replaced('title = "Sound"', "title = 3"), "title: 3 is a number, expected text"),
    (replaced('"8s"', "8"), 'run.duration: 8 has no unit, write "8s" or "8ms"'),
    (replaced('"8s"', '"0s"'), 'run.duration: "0s" is too short, expected more than 0s'),
    (
        replaced('"1s"', '"8s"'),
        "run.warmup: 8s leaves nothing to measure, expected less than run.duration = 8s",
    ),
    (
        replaced('"1s"', '"1s"\noperation_timeout = "1ms"'),
        "run.operation_timeout: 1ms is too short, expected 10ms or more",
    ),
    (replaced("duration", "durration"), 'run.durration: unknown key; did you mean "duration"?'),
    (
        "duration = '8s'\n" + VALID_SCENARIO,
        'duration: unknown key; did you mean "run.duration"?',
    ),
    (replaced('"1s"', '"1s"\nseed = "x"'), 'run.seed: "x" is text, expected a whole number'),
    (replaced('"1s"', '"1s"\nseed = 1.5'), "run.seed: 1.5 is a number, expected a whole number"),
    (
        VALID_SCENARIO + 'slices = { length = "0s" }',
        'workload.slices.length: "0s" is too small, expected more than 0',
    ),
    (
        VALID_SCENARIO + '[cluster]\ncpu_share = "0.1%"',
        'cluster.cpu_share: "0.1%" is too small, expected 1% or more',
    ),
    (
        VALID_SCENARIO + "[swarm]\nnodes = []",
        "swarm.nodes: [] is too short, expected at least 1 element",
    ),
    (
        VALID_SCENARIO + '[[variant]]\nname = "W 1"\nset = []',
        'variant[1].name: "W 1" is not a valid name, expected lower-case letters and digits, '
        'with "-" after the first',
    ),
    (replaced('"1s"', '"1s"\nseed = -1'), "run.seed: -1 is too small, expected 0 or more"),
    (
        replaced('"1s"', "2020-01-01"),
        "run.warmup: 2020-01-01 cannot be used here, expected text or a number",
    ),
    (
        VALID_SCENARIO + "mix = { get = nan }",
        "workload.mix.get: nan cannot be used here, expected text or a number",
    ),
    (
        VALID_SCENARIO + "[cluster]\nnodes = 1001",
        "cluster.nodes: 1001 is too large, expected at most 1000",
    ),
    (VALID_SCENARIO + "[cluster]\nnodes = 0", "cluster.nodes: 0 is too small, expected 1 or more"),
    (
        VALID_SCENARIO + '[cluster]\nsync = "on"',
        'cluster.sync: "on" is unknown, expected "always" or "off"',
    ),
    (
        VALID_SCENARIO + "context = 1",
        "workload.context: 1 is a number, expected true or false",
    ),
    (
        VALID_SCENARIO + "placement = { a = 1 }",
        "workload.placement: a table, expected text or a list",
    ),
    (
        replaced('"1s"', '"1s"\nseed = 99999999999999999999'),
        "run.seed: 99999999999999999999 is too large, expected at most 9223372036854775807",
    ),
    (
        "run = 3\n" + VALID_SCENARIO.replace("[run]", "[workload.x]"),
        'run: 3 is a number, expected a table such as { duration = "10s" }',
    ),
    (
        VALID_SCENARIO + '[fault]\nkind = "kill"',
        "fault: expected a list of tables; write [[fault]] with double brackets",
    ),
    ('fault = ["x"]\n' + VALID_SCENARIO, 'fault[1]: "x" is text, expected a table'),
]


@pytest.mark.parametrize(("text", "line"), FORM, ids=[line for _, line in FORM])
def test_schema_errors_are_reported_in_plain_english(text: str, line: str) -> None:
    found = validation_errors(text)
    assert line in found
    # A misplaced table, as in the case "run = 3", also causes an unknown key.
    assert len([problem for problem in found if "unknown key" not in problem]) <= 1


YCSB_E = (
    "workload.kind: YCSB E scans ranges of keys, which the storage API does not offer, "
    "expected A to F without E"
)
BACKENDS = [
    (
        '[cluster]\nleader = "raff"',
        'cluster.leader: no system "raff"; did you mean "raft"?',
    ),
    (
        '[cluster]\nleaderless = "raft"',
        'cluster.leaderless: "raft" is a leader backend, expected a leaderless backend',
    ),
    (
        "[leader.zab]\na = 1",
        'leader.zab: no system "zab"; `replication systems` lists them',
    ),
    (
        "[leader.dynamo]\nn = 3",
        'leader.dynamo: "dynamo" is a leaderless backend, expected a leader backend',
    ),
    ("[leader]\nraft = 3", "leader.raft: 3 is a number, expected a table"),
    (
        "[leader.raft]\nheartbeat = 50",
        'leader.raft.heartbeat: 50 has no unit, write "50s" or "50ms"',
    ),
    (
        '[leader.raft]\nheartbeat_ns = "50ms"',
        'leader.raft.heartbeat_ns: unknown key; did you mean "heartbeat"?',
    ),
    (
        "[leader.raft]\npre_vote = 1",
        "leader.raft.pre_vote: 1 is a number, expected true or false",
    ),
    (
        '[leaderless.dynamo]\nversions = "lwv"',
        'leaderless.dynamo.versions: "lwv" is unknown; did you mean "lww"?',
    ),
    (
        '[leaderless.dynamo]\nr = "2"',
        'leaderless.dynamo.r: "2" is text, expected a whole number',
    ),
    ("[leaderless.dynamo]\nw = 5", "leaderless.dynamo.w is 5, expected 1 to n = 3"),
    (
        "[leaderless.dynamo]\nn = 3\n[cluster]\nnodes = 2",
        "leaderless.dynamo.n is 3, expected 1 to 2, the number of members; "
        "lower n, or add --nodes 3",
    ),
]


@pytest.mark.parametrize(("text", "line"), BACKENDS, ids=[line for _, line in BACKENDS])
def test_settings_are_validated_by_their_backend(text: str, line: str) -> None:
    assert validation_errors(VALID_SCENARIO + text) == [line]


def test_the_default_that_replaces_an_invalid_setting_causes_no_error() -> None:
    """w = 5 would fit n = 5, which only has the wrong type, so w is not reported."""
    found = validation_errors(VALID_SCENARIO + '[leaderless.dynamo]\nn = "5"\nw = 5\nheartbeat = 1')
    assert found == [
        'leaderless.dynamo.n: "5" is text, expected a whole number',
        'leaderless.dynamo.heartbeat: 1 has no unit, write "1s" or "1ms"',
    ]


def test_settings_of_an_unselected_backend_are_validated_too(
    fake_raft: Callable[[str], Backend],
) -> None:
    text = VALID_SCENARIO + '[cluster]\nleader = "my.core:backend"\n[leader.raft]\nheartbeat = 3'
    with pytest.raises(ConfigError) as caught:
        read_scenario(tomllib.loads(text), "x", "x.toml", find=fake_raft)
    assert caught.value.problems == (
        'x.toml: leader.raft.heartbeat: 3 has no unit, write "3s" or "3ms"',
    )


@pytest.fixture
def fake_raft() -> Callable[[str], Backend]:
    """Return a finder that knows one more backend than is installed."""
    mine = replace(load_backend("raft"), name="mine", title="Mine")

    def find_mine(name: str) -> Backend:
        return mine if name == "my.core:backend" else load_backend(name)

    return find_mine


WORKLOAD = [
    ('kind = "ycsb-e"', YCSB_E),
    (
        'kind = "ycsb-a"\nmix = { get = 1.0 }',
        "workload.mix: ycsb-a has a fixed mix; remove this key",
    ),
    (
        'kind = "set"\nmix = { put = 1.0 }',
        'workload.mix.put: unknown key, expected "get", "add" or "remove"',
    ),
    (
        'update = { leader = "put" }',
        'workload.update: applies only to kind = "counter", "set", "append", "ycsb-f", '
        '"transfers" or "on-call", or with read_before_write',
    ),
    ("mix = { get = 0.5, put = 0.4 }", "workload.mix: the fractions sum to 0.9, expected 1"),
    ("mix = { get = 2 }", "workload.mix.get: 2 is too large, expected at most 1"),
    (
        "mix = { get = 0.5, putt = 0.5 }",
        'workload.mix.putt: unknown key; did you mean "put"?',
    ),
    (
        'placement = "spraed"',
        'workload.placement: "spraed" is unknown, '
        'expected "spread" or a list of nodes such as ["n1", "n3"]',
    ),
    ('placement = ["n1", "n9"]', 'workload.placement[2]: "n9" is not a node, expected n1 to n5'),
    ("placement = []", "workload.placement: the list is empty, expected at least one node"),
    (
        'route = "follo"',
        'workload.route: "follo" is unknown; did you mean "follow"?',
    ),
    (
        'consistency = { leader = { get = "quorum" } }',
        'workload.consistency.leader.get: "quorum" is not a consistency level for a get on raft, '
        'expected "lease", "linearizable" or "local"',
    ),
    (
        'consistency = { leader = { put = "local" } }',
        'workload.consistency.leader.put: "local" is not a consistency level for a put on raft, '
        'expected "linearizable"',
    ),
    (
        'consistency = { leaderless = { gt = "one" } }',
        'workload.consistency.leaderless.gt: unknown key; did you mean "get"?',
    ),
    (
        "replicas = { get = 4 }",
        "workload.replicas.get: 4 is out of range, expected 1 to n = 3",
    ),
    (
        'replicas = { get = 1 }\nconsistency = { leaderless = { get = "one" } }',
        "workload.replicas.get: both this and workload.consistency.leaderless.get = "
        '"one" are set, expected one of them',
    ),
    (
        "[[workload.operation]]",
        'workload.operation: listed operations require kind = "explicit"',
    ),
]


@pytest.mark.parametrize(("text", "line"), WORKLOAD, ids=[line for _, line in WORKLOAD])
def test_errors_in_the_workload_are_reported(text: str, line: str) -> None:
    assert validation_errors(VALID_SCENARIO + text) == [line]


ARRIVAL = 'arrival = { kind = "open", rate = "100/s" }'
ARRIVALS = [
    (
        ARRIVAL,
        "",
        'workload.arrival: missing, expected { kind = "open", rate = "400/s" } '
        'or { kind = "closed" }',
    ),
    (
        ARRIVAL,
        'arrival = { kind = "open" }',
        'workload.arrival.rate: missing, expected the rate of all clients, such as "400/s"',
    ),
    (
        ARRIVAL,
        'arrival = { kind = "open", rate = 400 }',
        'workload.arrival.rate: 400 has no unit, write "400/s"',
    ),
    (
        ARRIVAL,
        'arrival = { kind = "closed", rate = "4/s" }',
        'workload.arrival.rate: applies only to kind = "open"',
    ),
    (
        "{ count = 20 }",
        '{ count = 20, pick = "zipf" }',
        'workload.keys.pick: "zipf" is unknown; did you mean "zipfian"?',
    ),
    (
        "{ count = 20 }",
        "{ count = 20, theta = 0.9 }",
        'workload.keys.theta: applies only to pick = "zipfian", "scrambled-zipfian", "latest" '
        'or "unique"',
    ),
]


@pytest.mark.parametrize(("old", "new", "line"), ARRIVALS, ids=[line for *_, line in ARRIVALS])
def test_errors_in_arrival_and_keys_are_reported(old: str, new: str, line: str) -> None:
    assert validation_errors(replaced(old, new)) == [line]


EXPLICIT = replaced(ARRIVAL, 'kind = "explicit"').replace("keys = { count = 20 }\n", "")
OPERATION = '[[workload.operation]]\nclient = "c1"\nkind = "put"\nkey = "k"\nvalue = "v"\n'
OPERATIONS = [
    ("", "workload.operation: missing, expected at least one operation"),
    (OPERATION.replace("c1", "c9"), '.client: "c9" is not a client, expected c1 to c4'),
    (OPERATION.replace('key = "k"\n', ""), ".key: missing"),
    (
        OPERATION.replace('value = "v"', ""),
        ".value: missing, expected the value that the put writes",
    ),
    (OPERATION.replace("put", "get"), ".value: does not apply to a get"),
    (OPERATION + 'expected = "u"', ".expected: applies only to compare-and-set"),
    (
        OPERATION + 'at = "8s"',
        ".at: the operation starts too late, expected less than run.duration",
    ),
]


@pytest.mark.parametrize(("text", "line"), OPERATIONS, ids=[line for _, line in OPERATIONS])
def test_errors_in_listed_operations_are_reported(text: str, line: str) -> None:
    path = "workload.operation[1]" if line.startswith(".") else ""
    assert validation_errors(EXPLICIT + text) == [path + line]


def test_listed_operations_of_a_client_are_in_order_of_time() -> None:
    text = EXPLICIT + OPERATION + 'at = "2s"\n' + OPERATION + 'at = "1s"\n'
    assert validation_errors(text) == [
        "workload.operation[2].at: 1s is earlier than the previous operation of c1; "
        "list them in time order"
    ]


EXPECT = "[[expect]]\n"


def test_a_side_that_does_not_run_need_not_fit_the_nodes() -> None:
    """The other side keeps three replicas of each key, on two nodes."""
    two = f"{VALID_SCENARIO}[cluster]\nnodes = 2\n"
    refused = "leaderless.dynamo.n is 3, expected 1 to 2, the number of members"
    refused += "; lower n, or add --nodes 3"
    assert validation_errors(two) == [refused]
    assert validation_errors(two.replace("[run]", '[run]\nside = "leaderless"')) == [refused]
    assert validation_errors(two.replace("[run]", '[run]\nside = "leader"')) == []


def test_a_side_that_does_not_run_is_not_validated() -> None:
    """Neither its backend nor its consistency levels are checked."""
    text = f"""{VALID_SCENARIO}[cluster]
leaderless = "not_there"
[leaderless.not_there]
w = 9
[workload.consistency.leaderless]
get = "lease"
"""
    assert len(validation_errors(text)) == 2
    assert validation_errors(text.replace("[run]", '[run]\nside = "leader"')) == []


def test_a_system_that_is_not_chosen_need_not_fit_the_nodes() -> None:
    text = (
        f"{VALID_SCENARIO}[cluster]\nnodes = 2\nleaderless "
        "= 'like:riak'\n[leaderless.dynamo]\nn = 3\n"
    )
    assert not [
        problem for problem in validation_errors(text) if problem.startswith("leaderless.dynamo")
    ]


def test_list_positions_in_errors_count_from_one() -> None:
    found = validation_errors(VALID_SCENARIO + FAULT + FAULT.replace("n1", "n8"))
    assert [line.split(":")[0] for line in found] == ["fault[2].target"]


def test_an_invalid_run_duration_causes_no_error_in_a_fault() -> None:
    assert validation_errors(replaced('"8s"', "1") + FAULT) == [
        'run.duration: 1 has no unit, write "1s" or "1ms"'
    ]


def test_problems_come_in_the_order_of_the_sections() -> None:
    found = validation_errors(
        VALID_SCENARIO.replace("title", "titel")
        + "[leaderless.dynamo]\nw = 9\n"
        + EXPECT
        + "[cluster]\nnodes = 'x'\n"
        + FAULT.replace("2s", "2")
    )
    assert [line.split(":")[0].split(" ")[0] for line in found] == [
        "cluster.nodes",
        "fault[1].at",
        "expect[1]",
        "titel",
    ]


def test_the_rest_of_an_invalid_table_causes_no_second_error() -> None:
    delay = (
        VALID_SCENARIO + '[simulation.network]\ndelay = { kind = "exponential", floor = "1ms" }\n'
    )
    variants = 'variant = [7, { name = "a", set = ["run.duration=5s"] }, { set = ["x=1"] }]\n'

    assert validation_errors(delay) == [
        'simulation.network.delay.kind: unknown key, expected "median", "sigma", "floor", "mean", '
        '"low" or "high"'
    ]
    assert validation_errors(variants + VALID_SCENARIO) == [
        "variant[1]: 7 is a number, expected a table",
        "variant[3].name: missing",
    ]
    assert validation_errors(VALID_SCENARIO + '[variant]\nname = "a"\n') == [
        "variant: expected a list of tables; write [[variant]] with double brackets"
    ]


@pytest.mark.parametrize(
    ("workload", "problem"),
    [
        (
            {"arrival": {"kind": "open", "rate": "1000000/s"}},
            "workload.arrival.rate: this rate gives 10,000,000 operations in run.duration, "
            "more than the limit of 1,000,000; to allow it, set run.operations_max = 10000000",
        ),
        (
            {"arrival": {"kind": "closed"}, "kind": "on-call", "keys": {"count": 1}},
            "workload.keys.count: on-call works on pairs of keys, expected 2 or more",
        ),
        (
            {"arrival": {"kind": "open", "rate": "200/s"}, "value_bytes": 1_000_000},
            "workload.value_bytes: the values add up to 2.0 GB, expected at most 1 GB",
        ),
    ],
)
def test_a_workload_too_large_for_memory_is_refused_by_validation(
    workload: dict[str, object], problem: str
) -> None:
    raw = tomllib.loads(VALID_SCENARIO)
    raw["run"]["duration"] = "10s"
    raw["workload"] |= workload
    with pytest.raises(ConfigError) as caught:
        read_scenario(raw, "x", "x.toml")
    assert caught.value.problems == (f"x.toml: {problem}",)


@pytest.mark.parametrize("key", ["workload.consistency", "workload.keys", "simulation.network"])
def test_text_in_place_of_a_table_gets_a_valid_example(key: str) -> None:
    with pytest.raises(ConfigError) as raised:
        load_scenario("steady", [f"{key}=many"])
    [problem] = raised.value.problems
    load_scenario("steady", [f"{key}={problem.partition(' such as ')[2]}"])

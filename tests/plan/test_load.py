"""Scenarios are found by name or path, and changed by ``--set`` before they are validated."""

from pathlib import Path

import pytest

from replication.errors import ConfigError
from replication.plan.load import find_scenario, list_scenarios, load_scenario
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan
from replication.protocol import Family
from tests.support.scenarios import VALID_SCENARIO

FAULT = '[[fault]]\nkind = "kill"\nat = "2s"\ntarget = "n1"\n'


@pytest.fixture
def path(tmp_path: Path) -> Path:
    path = tmp_path / "sound.toml"
    path.write_text(VALID_SCENARIO + 2 * FAULT)
    return path


def planned(path: Path, *overrides: str) -> Plan:
    return make_plan(load_scenario(path, overrides))


def test_a_scenario_needs_neither_a_title_nor_a_question(tmp_path: Path) -> None:
    path = tmp_path / "orders.toml"
    path.write_text('workload.arrival.kind = "closed"\nvariant = [{ name = "a", set = [] }]')
    assert (planned(path).title, planned(path).question) == ("orders", "")
    assert load_scenario(f"{path}:a").title == "orders:a"


def test_an_open_loop_has_think_time_only_between_a_read_and_its_write(path: Path) -> None:
    arrival = 'workload.arrival={ kind = "open", rate = "10/s", think = "30ms" }'
    plan = planned(path, arrival, "workload.read_before_write=true")
    assert plan.clients[0].think_ns == 30_000_000
    with pytest.raises(ConfigError, match="read_before_write"):
        planned(path, arrival)


def test_overrides_are_applied_before_validation(path: Path) -> None:
    plan = planned(
        path,
        "run.duration=7s",
        'title="Another"',
        "workload.clients = 3",
        "fault[2].at=1.5s",
        "leaderless.dynamo.read_repair=off",
        "workload.mix.put=1.0",
    )
    assert plan.timing.duration_ns == 7_000_000_000
    assert plan.title == "Another"
    assert len(plan.clients) == 3
    assert plan.faults[0].at_ns == 1_500_000_000
    assert plan.backends[Family.LEADERLESS].settings.read_repair == "off"
    assert plan.to_json()["scenario"]["workload"]["mix"] == {"put": 1.0}


@pytest.mark.parametrize(
    ("override", "line"),
    [
        ("run.duration", "--set run.duration: expected PATH=VALUE, such as run.duration=5s"),
        ("=3", "--set =3: expected PATH=VALUE, such as run.duration=5s"),
        ("run..x=3", '--set run..x=3: "" is not a key, expected a path such as fault[1].at'),
        ("title.x=3", "--set title.x=3: title is not a table"),
        ("fault.at=3", "--set fault.at=3: fault is a list, expected a position such as [1]"),
        ("fault[9].at=3", "--set fault[9].at=3: there is no fault[9], the file has 2"),
        ("fault[0].at=3", "--set fault[0].at=3: there is no fault[0], the file has 2"),
        ("run.x[1]=3", "--set run.x[1]=3: there is no run.x[1], the file has 0"),
    ],
)
def test_an_invalid_override_is_refused(path: Path, override: str, line: str) -> None:
    with pytest.raises(ConfigError) as caught:
        load_scenario(path, [override, "=1"])
    assert caught.value.problems[0] == line
    assert len(caught.value.problems) == 2


@pytest.mark.parametrize(
    ("short", "path"),
    [
        ("w=1", "leaderless.dynamo.w"),
        ("dynamo.w=1", "leaderless.dynamo.w"),
        ("rate=1/s", "workload.arrival.rate"),
        ("keys.count=1", "workload.keys.count"),
        ("keys={ count = 1 }", "workload.keys.count"),
        ("mix={ get = 1 }", "workload.mix.get"),
    ],
)
def test_a_unique_suffix_of_a_path_is_enough(short: str, path: str) -> None:
    tables = load_scenario("steady", [short]).plan.scenario
    for part in path.split("."):
        tables = tables[part]
    assert tables in (1, "1/s")


@pytest.mark.parametrize(
    ("override", "message"),
    [
        (
            "heartbeat=1s",
            'ambiguous key, expected "leader.raft.heartbeat" or "leaderless.dynamo.heartbeat"',
        ),
        ("at=3s", 'unknown key; did you mean "fault[1].at"?'),
        ("pre_vot=false", 'unknown key; did you mean "leader.raft.pre_vote"?'),
        ("leaderless.w=1", 'unknown key; did you mean "leaderless.dynamo.w"?'),
        ("workload.rate=1/s", 'unknown key; did you mean "workload.arrival.rate"?'),
    ],
)
def test_an_ambiguous_or_unknown_key_gets_full_paths_as_suggestions(
    override: str, message: str
) -> None:
    with pytest.raises(ConfigError) as caught:
        load_scenario("steady", [override])
    assert caught.value.problems == (f"--set {override}: {message}",)


def test_short_names_are_those_of_the_backends_that_run() -> None:
    chosen = ["cluster.leader=primary_backup", "mode=async"]
    plan = load_scenario("steady", chosen).plan
    assert plan.backends[Family.LEADER].settings.mode == "async"


def test_an_invalid_override_hides_no_other_problem(path: Path) -> None:
    with pytest.raises(ConfigError) as caught:
        load_scenario(path, ["title.x=3", "leaderless.dynamo.w=9"])
    assert [problem.partition(":")[0] for problem in caught.value.problems] == [
        "--set title.x=3",
        "sound.toml",
    ]


def test_a_wrong_value_in_an_override_is_reported_like_one_in_the_file(path: Path) -> None:
    with pytest.raises(ConfigError) as caught:
        load_scenario(path, ["leaderless.dynamo.w=9", "run.seed=1\nx = 2"])
    assert caught.value.problems == (
        'sound.toml: run.seed: "1\nx = 2" is text, expected a whole number',
        "sound.toml: leaderless.dynamo.w is 9, expected 1 to n = 3",
    )


def test_broken_toml_is_reported_with_line_and_column(tmp_path: Path) -> None:
    path = tmp_path / "broken.toml"
    path.write_text('title = "x"\n[run\n')
    with pytest.raises(ConfigError) as caught:
        load_scenario(path)
    assert caught.value.problems == (
        "broken.toml: Expected ']' at the end of a table declaration (at line 2, column 5)",
    )


def test_an_unknown_name_gets_the_closest_name() -> None:
    with pytest.raises(ConfigError) as caught:
        find_scenario("leader-crsh")
    (line,) = caught.value.problems
    assert line == 'no scenario or file "leader-crsh"; did you mean "leader-crash"?'


def test_scenarios_are_found_by_name_and_by_path(path: Path) -> None:
    by_name = find_scenario("leader-crash")
    assert by_name.name == "leader-crash.toml"
    assert find_scenario("leader-crash.toml") == by_name
    assert find_scenario(str(by_name)) == by_name
    assert find_scenario(path) == path
    names = [summary.name for summary in list_scenarios()]
    assert names == sorted(names)
    assert "steady" in names


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_a_file_may_begin_with_a_byte_order_mark(path: Path, encoding: str) -> None:
    plain = load_scenario(path)
    path.write_text(path.read_text(encoding="utf-8"), encoding=encoding, newline="\r\n")
    assert load_scenario(path) == plain


@pytest.mark.parametrize(("encoding", "line"), [("cp1252", 2), ("utf-16", 1)])
def test_another_encoding_is_refused(path: Path, encoding: str, line: int) -> None:
    path.write_text("\n# für Österreich\n" + path.read_text(encoding="utf-8"), encoding=encoding)
    with pytest.raises(ConfigError, match=f"line {line} is not UTF-8 text; save it as UTF-8"):
        load_scenario(path)


def test_binary_data_is_reported_with_its_line(path: Path) -> None:
    path.write_bytes(path.read_bytes() + b"\n\xff\0")
    line = path.read_bytes().count(b"\n") + 1
    with pytest.raises(ConfigError, match=f"line {line} is not UTF-8 text; save it as UTF-8"):
        load_scenario(path)


def test_backend_names_and_booleans_may_be_capitalized(path: Path) -> None:
    overrides = ["cluster.leader=Raft", "leader.raft.pre_vote=False"]
    choice = load_scenario(path, overrides).plan.backends[Family.LEADER]
    assert (choice.path, choice.settings.pre_vote) == ("leader.raft:backend", False)


@pytest.mark.parametrize(
    ("measure", "bound", "problem"),
    [
        ("write-outage", 4, '4 has no unit, write "4s" or "4ms"'),
        ("write-outage", 0, ""),
        ("write-outage", 4_000_000_000, ""),  # as earlier scenarios have it
        ("availability.writes.longest_outage_ns", 4, ""),
        ("write-p99", 4, ""),
    ],
)
def test_a_bound_needs_a_unit_where_a_number_would_mean_nanoseconds(
    path: Path, measure: str, bound: int, problem: str
) -> None:
    expect = f'expect=[{{side = "leader", measure = "{measure}", below = {bound}}}]'
    if not problem:
        assert load_scenario(path, [expect]).plan.expectations
        return
    with pytest.raises(ConfigError) as caught:
        load_scenario(path, [expect])
    assert caught.value.problems[0].endswith(f"expect[1].below: {problem}")

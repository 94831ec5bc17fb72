"""A YCSB file becomes a scenario with the same workload, or lists what it lacks."""

import tomllib
from collections import Counter
from math import exp, log
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.scenario import read_scenario
from replication.plan.ycsb.properties import Properties, parse_properties
from replication.plan.ycsb.scenario_text import PROPERTIES_MAX, PROPERTY_FILE_BYTES_MAX, import_ycsb
from replication.plan.ycsb.translation import translate
from replication.protocol import SECOND_NS, Family
from replication.running.simulation.execute import simulate

# Everything in this file can be translated.
EXACT = """
workload=site.ycsb.workloads.CoreWorkload
recordcount=2000
operationcount=600
target=200
fieldcount=1
readproportion=0.75
updateproportion=0.25
requestdistribution=hotspot
"""


def plan_of(text: str):
    return read_scenario(tomllib.loads(import_ycsb(text, "w").text), "w", "w").plan


def measured_s(text: str) -> float:
    timing = plan_of(text).timing
    assert timing.warmup_ns == SECOND_NS
    return (timing.duration_ns - timing.warmup_ns) / SECOND_NS


def exact_with(changes: str) -> str:
    """Return EXACT, with the entries in ``changes`` instead of those of the same name."""
    entries = dict(entry.split("=") for entry in (*EXACT.split(), *changes.split()))
    return "".join(f"{name}={value}\n" for name, value in entries.items())


def untranslated(text: str) -> list[str]:
    """Return what each sentence about an untranslated part begins with."""
    sentences = translate(Properties([*parse_properties(text)]), "w").untranslated
    return [sentence.partition(":")[0] for sentence in sentences]


@pytest.mark.parametrize(
    ("kind", "entries"),
    [
        ("ycsb-a", "readproportion=0.5 updateproportion=0.5 requestdistribution=zipfian"),
        ("ycsb-b", "requestdistribution=zipfian"),
        ("ycsb-c", "readproportion=1 updateproportion=0 requestdistribution=zipfian"),
        ("ycsb-d", "updateproportion=0 insertproportion=0.05 requestdistribution=latest"),
    ],
)
def test_a_core_workloads_properties_give_the_built_in_workload(kind: str, entries: str) -> None:
    table = {"kind": kind, "clients": 1, "arrival": {"kind": "closed"}, "keys": {"count": 500}}
    built_in = read_scenario({"title": "t", "question": "q", "workload": table}, "w", "w").plan
    imported = plan_of("\n".join(["recordcount=500", *entries.split()]))
    assert (imported.workload, imported.preload) == (built_in.workload, True)


def test_rate_duration_threads_and_sizes_are_translated() -> None:
    text = exact_with("threadcount=7 fieldlength=30 hotspotdatafraction=0.1")
    plan = plan_of(text)
    workload = plan.workload
    assert (workload.arrival.rate_per_s, measured_s(text)) == (200, 3)
    assert (len(plan.clients), workload.value_bytes) == (7, 30)
    assert (workload.keys.count, workload.keys.hot_keys) == (2000, 0.1)
    assert untranslated(text) == []
    assert measured_s(exact_with("maxexecutiontime=2")) == 2


@pytest.mark.parametrize(
    "changes",
    [
        "target=0 threadcount=256",
        "target=0 fieldlength=500000",
        "target=80000 operationcount=9000000",
        "target=1000000",
        "fieldlength=1000000 target=5000",
        "operationcount=10",
    ],
)
def test_every_run_is_long_enough_to_measure(changes: str) -> None:
    assert measured_s(exact_with(changes)) == 2


@pytest.mark.parametrize(
    ("changes", "get", "put"),
    [
        ("", None, None),
        ("cassandra.readconsistencylevel=ONE", "one", "quorum"),
        ("cassandra.writeconsistencylevel=ANY", "quorum", "any"),
        ("cassandra.readconsistencylevel=LOCAL_SERIAL", "linearizable", "quorum"),
        ("cassandra.readconsistencylevel=THREE cassandra.writeconsistencylevel=TWO", 3, 2),
        ("scylla.readconsistencylevel=TWO scylla.writeconsistencylevel=LOCAL_ONE", 2, "local-one"),
    ],
)
def test_cassandras_levels_apply_to_the_leaderless_side(changes: str, get, put) -> None:
    text = exact_with(f"deleteproportion=0.1 {changes}")
    plan = plan_of(text)

    def level(family: Family, kind: OperationKind):
        return plan.replicas(family, kind) or plan.consistency(family, kind) or None

    kinds = OperationKind.GET, OperationKind.PUT, OperationKind.DELETE
    assert [level(Family.LEADERLESS, kind) for kind in kinds] == [get, put, put]
    assert not any(plan.consistency(Family.LEADER, kind) for kind in kinds)
    assert untranslated(text) == []


@pytest.mark.long
def test_updates_of_one_record_overwrite_it_without_a_read() -> None:
    text = exact_with("recordcount=1 readproportion=0 target=50 operationcount=100 threadcount=120")
    history = simulate(plan_of(text), Family.LEADERLESS).history
    load = [op for op in history.operations if op.phase == "load"]
    assert {(op.kind, op.outcome) for op in load} == {("put", "ok")}
    assert {len(replica.versions) for replica in history.contents} == {1}


@pytest.mark.parametrize(
    ("changes", "percentile", "key_fraction"),
    [
        ("", 95, 6 / 7),
        ("exponential.percentile=90% exponential.frac=0.05", 90, 0.05),
        ("exponential.percentile=50 exponential.frac=1", 50, 1),
    ],
)
def test_exponential_keys_keep_their_contention(changes, percentile, key_fraction) -> None:
    """Contention is the probability that two operations choose the same key."""
    keys = plan_of(exact_with(f"requestdistribution=exponential {changes}")).workload.keys
    gamma = -log(1 - percentile / 100) / (keys.count * key_fraction)
    weights = [exp(-gamma * age) for age in range(keys.count)]
    chosen = Counter(keys.choose_rank(draw / 40_000, 0) for draw in range(40_000)).values()

    def contention(weights) -> float:
        return sum(weight**2 for weight in weights) / sum(weights) ** 2

    assert 0.8 < contention(chosen) / contention(weights) <= 1


@pytest.mark.parametrize(("least", "most"), [(1, 100), (50, 1_000), (7, 7)])
def test_zipfian_field_lengths_become_their_mean(least: int, most: int) -> None:
    weights = {least + rank: (rank + 1) ** -0.99 for rank in range(most - least + 1)}
    mean = sum(length * weight for length, weight in weights.items()) / sum(weights.values())
    text = exact_with(f"fieldlengthdistribution=zipfian minfieldlength={least} fieldlength={most}")
    assert plan_of(text).workload.value_bytes == round(mean)


def test_proportions_are_weights_and_scans_leave_the_others_at_their_rate() -> None:
    workload = plan_of(exact_with("readproportion=3 updateproportion=1 scanproportion=4")).workload
    assert dict(workload.mix) == {"get": 0.75, "put": 0.25}
    assert workload.arrival.rate_per_s == 100


def test_a_read_modify_write_is_a_read_and_a_put() -> None:
    text = exact_with("updateproportion=0 readmodifywriteproportion=0.25")
    workload = plan_of(text).workload
    assert (dict(workload.mix), workload.read_before_write) == ({"get": 0.75, "put": 0.25}, True)
    assert untranslated(text) == []


def test_latest_without_inserts_always_prefers_the_same_keys() -> None:
    assert plan_of(exact_with("requestdistribution=latest")).workload.keys.pick == "zipfian"


@pytest.mark.parametrize(
    ("changes", "listed"),
    [
        ("scanproportion=0.1 maxscanlength=9", ["scanproportion", "maxscanlength"]),
        ("readmodifywriteproportion=0.1", ["readmodifywriteproportion"]),
        ("recordcount=100000000", ["The load phase"]),
        ("recordcount=5000000000", ["recordcount", "The load phase"]),
        ("recordcount=0", ["recordcount"]),
        ("requestdistribution=sequential", ["requestdistribution"]),
        ("requestdistribution=zipfian insertproportion=0.1", ["insertproportion"]),
        ("fieldcount=2 readallfields=false", ["readallfields", "writeallfields"]),
        ("fieldlengthdistribution=uniform", ["fieldlengthdistribution"]),
        ("operationcount=1000000000", ["operationcount, maxexecutiontime"]),
        ("operationcount=10", ["operationcount, maxexecutiontime"]),
        ("target=900000 operationcount=0", ["target"]),
        (
            "requestdistribution=exponential insertproportion=0.1",
            ["requestdistribution", "insertproportion"],
        ),
        ("target=-1", ["operationcount"]),
        ("workload=org.example.Mine", ["workload"]),
        ("ThreadCount=4 insertstart=5 db.user=ann", ["ThreadCount", "insertstart, db.user"]),
    ],
)
def test_what_is_not_translated_is_listed(changes: str, listed: list[str]) -> None:
    assert untranslated(exact_with(changes)) == listed
    assert plan_of(exact_with(changes))


def test_the_last_of_two_values_counts_and_the_first_is_listed() -> None:
    assert plan_of(EXACT + "recordcount=5").workload.keys.count == 5
    assert untranslated(EXACT + "recordcount=5") == ["recordcount"]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        *(("=2000", new) for new in (" = 2,000 ", ": 2_000", "=2e3", "=2000  # two", '="2000"')),
        *(("=0.75", new) for new in ("=.75", "=0,75", "=75%", "\u00a0=\u00a00.750")),
        ("hotspot", "Hotspot "),
        ("\n", "\r\n"),
    ],
)
def test_values_may_be_written_as_people_type_them(old: str, new: str) -> None:
    assert import_ycsb(EXACT.replace(old, new), "w") == import_ycsb(EXACT, "w")


@pytest.mark.parametrize(
    ("text", "start"),
    [
        ("recordcount=${COUNT}", "line 1: recordcount"),
        ("\nrecordcount=1.000", "line 2: recordcount"),
        ("recordcount=", "line 1: recordcount"),
        ("threadcount=0", "line 1: threadcount"),
        ("readproportion=-1", "line 1: readproportion"),
        ("readproportion=NaN", "line 1: readproportion"),
        ("requestdistribution=zipf", "line 1: requestdistribution"),
        ("workload=site.ycsb.workloads.TimeSeriesWorkload", "line 1: workload"),
        ("cassandra.readconsistencylevel=ANY", "line 1: cassandra.readconsistencylevel"),
        ("scylla.writeconsistencylevel=SERIAL", "line 1: scylla.writeconsistencylevel"),
        ("requestdistribution=exponential\nexponential.percentile=100", "line 2: exponential"),
        ("requestdistribution=exponential\nexponential.frac=0", "line 2: exponential.frac"),
        ("fieldlengthdistribution=zipfian\nminfieldlength=101", "minfieldlength"),
        ("fieldlength=1000000", "fieldcount and fieldlength"),
        ("readproportion=0\nupdateproportion=0\nscanproportion=1", "the workload has only scans"),
        ("readproportion=0\nupdateproportion=0", "every proportion is 0"),
        ("", "no YCSB property"),
        ('{"recordcount": 5}', "no YCSB property"),
        ("r\0e\0", "the file is not text"),
    ],
)
def test_an_invalid_file_is_refused_with_the_cause(text: str, start: str) -> None:
    with pytest.raises(ConfigError) as caught:
        import_ycsb(text, "w")
    [problem] = caught.value.problems
    assert problem.startswith(f"w: {start}")


def test_parsing_stops_at_the_limit_of_entries(monkeypatch: pytest.MonkeyPatch) -> None:
    parsed = []
    monkeypatch.setattr("replication.plan.ycsb.properties.Property", lambda *a: parsed.append(a))
    with pytest.raises(ConfigError):
        import_ycsb("b:1\n" * 5 * PROPERTIES_MAX, "w")
    assert len(parsed) == PROPERTIES_MAX + 1


@pytest.mark.parametrize("excess", [0, 1])
def test_a_file_over_the_size_limit_is_refused(tmp_path: Path, excess: int) -> None:
    source, path = tmp_path / "workload", tmp_path / "mine.toml"
    source.write_bytes(f"{EXACT}#".encode().ljust(PROPERTY_FILE_BYTES_MAX + excess))
    result = CliRunner().invoke(main, ["new", str(path), "--from", str(source)])
    assert (result.exit_code, path.exists()) == (2 * excess, not excess)


@pytest.mark.long
def test_any_values_give_a_valid_scenario_or_an_error_about_the_file() -> None:
    rng = Random(1)
    names = ["recordcount", "operationcount", "target", "threadcount", "maxexecutiontime"]
    names += ["fieldcount", "fieldlength", "hotspotdatafraction", "a\\n[b]\\ud800"]
    names += [f"{name}proportion" for name in ("read", "insert", "scan", "readmodifywrite")]
    names += ["minfieldlength", "exponential.percentile", "exponential.frac"]
    skewed = "requestdistribution=exponential\nfieldlengthdistribution=zipfian\n"
    values = ["0", "1", "3", "7", "10000", "1000000", "1e-99", "1e99", "9" * 40, "0.001"]
    for _ in range(200):
        entries = [f"{name}={rng.choice(values)}" for name in rng.sample(names, 3)]
        try:
            import_ycsb(EXACT + rng.choice(["", skewed]) + "\n".join(entries), "w")
        except ConfigError as error:
            problems = error.problems
        else:
            problems = []
        assert all(problem.startswith("w: ") for problem in problems), entries


@pytest.mark.long
def test_the_command_writes_a_scenario_that_runs_and_lists_the_rest(tmp_path: Path) -> None:
    source, path = tmp_path / "my workload", tmp_path / "mine.toml"
    text = exact_with("recordcount=10 target=20 scanproportion=0.1 db.passwd=hunter2")
    source.write_text(text, encoding="utf-8-sig")
    result = CliRunner().invoke(main, ["new", str(path), "--from", str(source)])
    assert result.exit_code == 0
    for output in (result.stdout, path.read_text(encoding="utf-8")):
        assert "scanproportion" in output
        assert "db.passwd" in output
        assert "hunter2" not in output
    result = CliRunner().invoke(main, ["simulate", str(path), "--out", str(tmp_path / "runs")])
    assert result.exit_code == 0

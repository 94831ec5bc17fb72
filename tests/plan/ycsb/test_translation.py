"""A YCSB file becomes a scenario with the same workload, or lists what it lacks."""

import tomllib
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.errors import ConfigError
from replication.plan.scenario import read_scenario
from replication.plan.ycsb.properties import Properties, parse_properties
from replication.plan.ycsb.scenario_text import import_ycsb
from replication.plan.ycsb.translation import translate
from replication.protocol import SECOND_NS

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


def exact_with(changes: str) -> str:
    """Return EXACT, with the entries in ``changes`` instead of those of the same name."""
    entries = dict(entry.split("=") for entry in (*EXACT.split(), *changes.split()))
    return "".join(f"{name}={value}\n" for name, value in entries.items())


def untranslated(text: str) -> list[str]:
    """Return what each sentence about an untranslated part begins with."""
    sentences = translate(Properties(parse_properties(text)), "w").untranslated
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
    assert (workload.arrival.rate_per_s, plan.timing.duration_ns) == (200, 3 * SECOND_NS)
    assert (len(plan.clients), workload.value_bytes) == (7, 30)
    assert (workload.keys.count, workload.keys.hot_keys) == (2000, 0.1)
    assert untranslated(text) == []
    assert plan_of(exact_with("maxexecutiontime=2")).timing.duration_ns == 2 * SECOND_NS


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


@pytest.mark.long
def test_any_values_give_a_valid_scenario_or_an_error_about_the_file() -> None:
    rng = Random(1)
    names = ["recordcount", "operationcount", "target", "threadcount", "maxexecutiontime"]
    names += ["fieldcount", "fieldlength", "hotspotdatafraction", "a\\n[b]\\ud800"]
    names += [f"{name}proportion" for name in ("read", "insert", "scan", "readmodifywrite")]
    values = ["0", "1", "3", "7", "10000", "1000000", "1e-99", "1e99", "9" * 40, "0.001"]
    for _ in range(200):
        entries = [f"{name}={rng.choice(values)}" for name in rng.sample(names, 3)]
        try:
            import_ycsb(EXACT + "\n".join(entries), "w")
        except ConfigError as error:
            problems = error.problems
        else:
            problems = []
        assert all(problem.startswith("w: ") for problem in problems), entries


@pytest.mark.long
def test_the_command_writes_a_scenario_that_runs_and_lists_the_rest(tmp_path: Path) -> None:
    source, path = tmp_path / "my workload", tmp_path / "mine.toml"
    text = exact_with("recordcount=10 operationcount=40 scanproportion=0.1 db.passwd=hunter2")
    source.write_text(text, encoding="utf-16")
    result = CliRunner().invoke(main, ["new", str(path), "--from", str(source)])
    assert result.exit_code == 0
    for output in (result.stdout, path.read_text(encoding="utf-8")):
        assert "scanproportion" in output
        assert "db.passwd" in output
        assert "hunter2" not in output
    result = CliRunner().invoke(main, ["simulate", str(path), "--out", str(tmp_path / "runs")])
    assert result.exit_code == 0

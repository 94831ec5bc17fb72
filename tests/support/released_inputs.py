"""Records which overrides of the built-in scenarios and suites each release loads.

    python -m tests.support.released_inputs COMMIT...

It generates the overrides from the files of that commit, loads them with the code of that commit,
and adds the results to ``tests/earlier/inputs.json``, which ``test_released_inputs.py`` checks.
"""

import hashlib
import io
import json
import os
import subprocess
import sys
import tarfile
import tomllib
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from replication.plan.load import shipped_suites
from replication.plan.units import parse_duration_ns, toml_value
from tests.support.paths import ROOT

RECORD = ROOT / "tests/earlier/inputs.json"
PROBE = Path(__file__).with_name("load_probe.py")
COMMON_OVERRIDES = (
    *("fault=[]", "expect=[]", "run.warmup=0s", "run.operation_timeout=100ms"),
    *("cluster.nodes=3", "cluster.nodes=4", "cluster.nodes=7", "run.side=leader"),
    *(f"cluster.leader={name}" for name in ("raft", "primary_backup", "multi_leader")),
    *(f"cluster.leaderless={name}" for name in ("dynamo", "epaxos")),
    *("workload.keys.count=1", "workload.keys.count=20000", "workload.clients=2"),
    *("workload.arrival.rate=1000/s", "workload.mix={put=1}", "w=1"),
)
FAULT_OVERRIDES = (
    *(f"kind={kind}" for kind in ("kill", "pause", "partition")),
    *(f"shape={shape}" for shape in ("isolate", "halves", "one-way")),
    *(f"target={target}" for target in ("leader", "follower", "n1", "n2", "all")),
    *("for=100ms", "for=3s", "side=leader"),
)
# The ways to give keys for an included experiment. Each is a function of its variants.
SUITE_FORMS = {
    "seeds": lambda variants: "seeds = 2",
    "set": lambda variants: "set = ['run.seed=2']",
    "scenario": lambda variants: "scenario = 'faulty.toml'",
    "scenario with a partition": lambda variants: "scenario = 'split.toml'",
    "scenario with a partition and own variant": lambda variants: (
        f"scenario = 'split.toml'\n{_OWN_VARIANT}"
    ),
    "scenario without faults": lambda variants: "scenario = 'calm.toml'",
    "scenario and set": lambda variants: "scenario = 'faulty.toml'\nset = []",
    "scenario and own variant": lambda variants: f"scenario = 'faulty.toml'\n{_OWN_VARIANT}",
    "own variant": lambda variants: _OWN_VARIANT,
    "labels": lambda variants: _list_variants(variants, "name", label="mine"),
    "sides": lambda variants: _list_variants(variants, "name", "side"),
    "last side": lambda variants: _list_variants(variants[-1:], "name", "side", set=[]),
    "scenario and label": lambda variants: (
        f"scenario = 'faulty.toml'\n{_list_variants(variants[:1], 'name', label='mine')}"
    ),
}
_OWN_VARIANT = "variant = [{ name = 'mine', side = 'leader' }]"


def _list_variants(variants: list[dict], *keys: str, **changes: object) -> str:
    tables = [{key: variant[key] for key in keys} | changes for variant in variants]
    return f"variant = {toml_value(tables)}"


def scenario_overrides(tables: dict) -> Iterator[str]:
    """Yield overrides of the keys that users change most, with times from the scenario itself."""
    yield from COMMON_OVERRIDES
    faults = tables.get("fault", ())
    for number, fault in enumerate(faults, 1):
        at_ms = parse_duration_ns(fault["at"]) // 10**6
        length_ms = parse_duration_ns(fault.get("for", "0s")) // 10**6
        if number in (1, 2, len(faults)):
            times = f"at={at_ms // 2}ms", f"at={at_ms + 500}ms", f"until={at_ms + 200}ms"
            yield from (f"fault[{number}].{each}" for each in (*FAULT_OVERRIDES, *times))
        if number == len(faults):
            yield from (f"run.duration={at_ms + more}ms" for more in (1, length_ms))
    yield from ("run.duration=2s", "run.duration=60s")
    if count := len(tables.get("expect", ())):
        yield from (f"expect[{count}].side=leader", f"expect[{count}].below=1000")


def digest(tables: dict) -> str:
    return hashlib.sha256(json.dumps(tables, sort_keys=True).encode()).hexdigest()[:8]


def suite_cases(release_files: dict[str, dict]) -> Iterator[tuple[str, str, str]]:
    """Yield (included suite, experiment, keys), also with names that only a later release has."""
    for name, path in shipped_suites().items():
        then = release_files.get(name)
        if then is None or "include" in then:
            continue
        today = tomllib.loads(path.read_text(encoding="utf-8"))
        for experiment in (*then["experiment"], *today["experiment"]):
            sides = [{"name": side, "side": side} for side in ("leader", "leaderless")]
            for form in SUITE_FORMS.values():
                yield name, experiment["name"], form(experiment.get("variant", sides))


def record_release(commit: str, record: dict) -> None:
    with TemporaryDirectory() as scratch:
        paths = "replication", "leader", "leaderless", "scenarios", "pyproject.toml"
        archive = subprocess.check_output(["git", "archive", commit, *paths], cwd=ROOT)
        with tarfile.open(fileobj=io.BytesIO(archive)) as files:
            files.extractall(scratch, filter="data")
        tables = {
            path.stem: tomllib.loads(path.read_text(encoding="utf-8"))
            for path in sorted(Path(scratch).glob("scenarios/*.toml"))
        }
        project = tomllib.loads(Path(scratch, "pyproject.toml").read_text(encoding="utf-8"))
        scenarios = {name: own for name, own in tables.items() if "suite" not in own}
        overrides = []
        for name, own in scenarios.items():
            variants = [each["name"] for each in own.get("variant", ())]
            overrides += [(name, variants, text) for text in dict.fromkeys(scenario_overrides(own))]
        suites = list(dict.fromkeys(suite_cases(tables)))
        output = subprocess.check_output(
            [sys.executable, "-P", PROBE],
            input=json.dumps({"overrides": overrides, "suites": suites}),
            cwd=scratch,
            env={**os.environ, "PYTHONPATH": scratch},
            encoding="utf-8",
        )
    results = json.loads(output)
    for name, own in scenarios.items():
        entry = record["scenarios"].setdefault(name, {"digests": [], "variants": [], "loads": {}})
        _add(entry["digests"], digest(own))
        for variant in own.get("variant", ()):
            if not variant.get("apart"):
                _add(entry["variants"], variant["name"])
    for (name, _, override), sources in zip(overrides, results["overrides"], strict=True):
        for source in sources:
            _add(record["scenarios"][name]["loads"].setdefault(source, []), override)
    for (name, experiment, keys), variants in zip(suites, results["suites"], strict=True):
        if variants:
            by_keys = record["suites"].setdefault(f"{name}.{experiment}", {})
            _add(by_keys.setdefault(keys, []), " ".join(variants))
    _add(record["releases"], project["project"]["version"])


def _add(values: list[str], value: str) -> None:
    if value not in values:
        values.append(value)


def read_record() -> dict:
    """Return what any of the recorded releases loaded.

    A scenario has the digests of its released files, its variants, and the overrides that it
    accepted by variant ("" for all at once). An experiment has, for the keys that a suite gave it,
    each list of variants that a release made of them.
    """
    record = json.loads(RECORD.read_text(encoding="utf-8"))
    texts = record.pop("overrides")
    for entry in record["scenarios"].values():
        for source, mask in entry["loads"].items():
            entry["loads"][source] = [t for bit, t in enumerate(texts) if int(mask, 16) >> bit & 1]
    return record


def write_record(record: dict) -> None:
    """Write each override once, and a set of overrides as a hexadecimal mask of their positions."""
    entries = record["scenarios"].values()
    texts = [text for entry in entries for own in entry["loads"].values() for text in own]
    bits = {text: bit for bit, text in enumerate(dict.fromkeys(texts))}
    for entry in entries:
        for source, own in entry["loads"].items():
            entry["loads"][source] = f"{sum(1 << bits[text] for text in own):x}"
    parts = [f'"releases": {json.dumps(record["releases"])}', f'"overrides": {json.dumps([*bits])}']
    for key in ("scenarios", "suites"):
        lines = (f"{json.dumps(name)}: {json.dumps(each)}" for name, each in record[key].items())
        parts.append(f'"{key}": {{\n' + ",\n".join(lines) + "\n}")
    RECORD.write_text("{\n" + ",\n".join(parts) + "\n}\n", encoding="utf-8")


def main(commits: list[str]) -> None:
    for commit in commits:
        record = read_record()
        record_release(commit, record)
        write_record(record)


if __name__ == "__main__":
    main(sys.argv[1:])

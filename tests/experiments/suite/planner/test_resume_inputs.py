"""``--resume`` refuses a suite of which any input has changed, and names the input."""

import sys
from pathlib import Path

import pytest

from replication.experiments.batch import digests
from replication.experiments.batch.digests import backend_digests
from replication.experiments.suite.execute import Execution
from replication.experiments.suite.planner import resume_inputs
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.results import read_results
from replication.experiments.suite.user_setup.request import Request
from replication.plan.load import load_scenario
from replication.protocol import Family
from tests.support.harness.small_suite import SCENARIO, invoke

PROTOCOL = """
from replication.replica import Replica, make

class Mine(Replica):
    family = "leaderless"

    def write(self, request):
        from resumed_parts import quorum
        self.answer(request)

    read = write

backend = make(Mine)
"""
FILES = {
    "crash.toml": SCENARIO.replace('"1500ms"', '"600ms"').replace('for = "900ms"', ""),
    "mine.toml": """
suite = 1
seeds = 1
[[experiment]]
name = "crash"
scenario = "crash.toml"
variant = [{ name = "mine", side = "leaderless", set = ["workload.clients=2"] }]
""",
    "resumed.py": PROTOCOL,
    "resumed_parts/__init__.py": "",
    "resumed_parts/quorum.py": "from .sizes import W\n",
    "resumed_parts/sizes.py": "W = 2\n",
    "unrelated.py": "X = 1\n",
}
COMMAND = ("simulate", "mine.toml", "--leaderless", "resumed:backend")


def write_files(files):
    for name, text in files.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(text)


def edit(name, old, new):
    text = Path(name).read_text()
    assert old in text
    Path(name).write_text(text.replace(old, new))


def interrupt(monkeypatch, *command):
    def stop(*arguments):
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(Execution, "run", stop)
        assert invoke(*command).exit_code == 130


def refusal(*command):
    result = invoke(*command, "--resume")
    assert result.exit_code == 2, result.output
    return " ".join(result.stderr.split())


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_files(FILES)
    monkeypatch.syspath_prepend(tmp_path)
    yield
    for name in [name for name in sys.modules if name.startswith("resumed")]:
        del sys.modules[name]


@pytest.mark.long
@pytest.mark.parametrize(
    ("file", "old", "new", "named"),
    [
        ("mine.toml", "clients=2", "clients=3", "the suite mine.toml"),
        ("crash.toml", "60/s", "70/s", "the scenario crash.toml"),
        ("resumed.py", "self.answer", "self.refuse", "resumed.py"),
        ("resumed_parts/sizes.py", "2", "3", "resumed_parts/sizes.py"),
    ],
)
def test_a_changed_file_is_named(file, old, new, named, monkeypatch):
    interrupt(monkeypatch, *COMMAND)
    edit(file, old, new)
    for command in (COMMAND, ("simulate",), ("compare",), ("run",)):
        assert f": {named} has changed" in refusal(*command)


def test_a_suite_file_that_is_gone_is_named(monkeypatch):
    interrupt(monkeypatch, *COMMAND)
    Path("mine.toml").unlink()
    assert ": the suite mine.toml has changed" in refusal("simulate")


@pytest.mark.parametrize("output", ["text", "md"])
def test_a_stored_suite_offers_to_finish_only_while_its_inputs_are_unchanged(output, monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "6640")  # `simulate` sets it, and `report` does not
    interrupt(monkeypatch, *COMMAND)
    monkeypatch.delenv("PYTHONHASHSEED")
    assert "--resume" in invoke("report", "--format", output).stdout
    edit("mine.toml", "clients=2", "clients=3")
    printed = invoke("report", "--format", output)
    assert "--resume" not in printed.output
    assert "the suite mine.toml has changed" in printed.stderr


def test_in_another_directory_the_error_names_that_of_the_suite(monkeypatch):
    interrupt(monkeypatch, *COMMAND)
    directory, folder = Path.cwd(), Path("runs/latest").resolve()
    monkeypatch.chdir("resumed_parts")
    refused = invoke("simulate", "--resume", folder)
    assert (refused.exit_code, f"was started in {directory}," in refused.stderr) == (2, True)
    printed = invoke("report", folder)
    assert ("--resume" in printed.stdout, f"in {directory}," in printed.stderr) == (False, True)


def test_a_variant_that_was_added_to_one_of_several_scenarios_is_noticed(monkeypatch):
    variant = '[[variant]]\nname = "{}"\nset = ["run.seed=2"]\n'
    write_files({"two.toml": SCENARIO + variant.format("a")})
    interrupt(monkeypatch, "simulate", "crash.toml", "two.toml")
    write_files({"two.toml": SCENARIO + variant.format("a") + variant.format("b")})
    assert ": the scenario two.toml has changed" in refusal("simulate")


@pytest.mark.parametrize(
    ("name", "replacement", "named"),
    [
        ("VERSION", "9.9.9", "the version of replication"),
        ("code_digests", lambda _: {"leader": "edited"}, "the package leader"),
    ],
)
def test_changed_software_is_named(name, replacement, named, monkeypatch):
    monkeypatch.setattr(digests, "code_digests", lambda _: {"leader": "released"})
    interrupt(monkeypatch, *COMMAND)
    monkeypatch.setattr(digests, name, replacement)
    assert f": {named} has changed" in refusal("simulate")


def test_other_options_are_shown_next_to_the_stored_ones(monkeypatch):
    interrupt(monkeypatch, *COMMAND, "--seed", 1)
    message = refusal(*COMMAND, "--seed", 2)
    assert "--seed 1" in message
    assert "--seed 2" in message


@pytest.mark.long
def test_comments_and_other_files_may_change_and_a_finished_suite_warns(monkeypatch):
    interrupt(monkeypatch, *COMMAND)
    edit("mine.toml", "seeds = 1", "seeds = 1  # one is enough")
    edit("unrelated.py", "1", "2")
    invoke("simulate", "--resume", "--workers", 1)
    assert read_results(Path("runs/latest")).missing == 0
    assert "warning" not in invoke("simulate", "--resume").stderr
    edit("mine.toml", "clients=2", "clients=3")
    assert "the suite mine.toml has changed" in invoke("simulate", "--resume").stderr


@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("files", "expected"),
    [
        (
            {"node": "#!/usr/bin/env python3\nimport json, store\n", "store.py": "import wal\n"},
            {"node", "store.py", "wal.py"},
        ),
        (
            {"node": '#!/bin/sh\nexec java -jar "$(dirname "$0")/node.jar" 2>node.log\n'},
            {"node", "node.jar"},
        ),
        ({"node": "#!/bin/sh\nexec python3 $HERE/wal.py\n"}, {"node", "wal.py"}),
        (
            {"node": "#!/bin/sh\nexec nodejs bin/main.js\n", "main.js": 'require("./store")'},
            {"node", "main.js", "store.js"},
        ),
    ],
)
def test_a_program_includes_the_code_that_it_imports_or_starts(files, expected):
    others = dict.fromkeys(("wal.py", "store.js", "node.jar", "node.log", "other.py"), "")
    write_files({f"bin/{name}": text for name, text in (others | files).items()})
    Path("bin/node").chmod(0o755)
    assert {*backend_digests(["node:leader:bin/node"])} == expected


@pytest.mark.needs("linux")
def test_a_changed_program_is_named(monkeypatch):
    write_files({"node": "#!/bin/sh\nexec cat\n"})
    Path("node").chmod(0o755)
    interrupt(monkeypatch, "compare", "mine.toml", "--leaderless", "node:./node")
    edit("node", "cat", "tac")
    assert ": node has changed" in refusal("compare")


def test_a_fuzzing_campaign_starts_over_after_a_change_of_an_imported_module(monkeypatch):
    def stop(*arguments):
        raise KeyboardInterrupt

    monkeypatch.setattr("replication.experiments.fuzz.seeds.run_seeds", stop)
    write_files({"resumed_package/__init__.py": "from resumed import backend\n"})
    system = ("--side", "leaderless", "--leaderless", "resumed_package:backend")
    command = ("fuzz", "crash.toml", *system, "--seeds", "1-2", "--workers", 1)
    invoke(*command)
    assert "resuming" in invoke(*command).stderr
    edit("resumed_parts/sizes.py", "2", "3")
    assert "starting over" in invoke(*command).stderr


@pytest.mark.needs("linux")
def test_another_version_of_a_database_is_named(monkeypatch):
    from replication.addons.engines.install import packages

    request = Request("", real=True, systems={})
    scenario = load_scenario("crash.toml", ["cluster.leader=etcd"])
    cases = [Case("crash.etcd", Family.LEADER, "etcd", "", scenario, measure=True)]
    monkeypatch.setattr(packages, "detect_version", lambda package, installation: "3.5.0")
    before = resume_inputs.digest_inputs(request, cases)
    monkeypatch.setattr(packages, "detect_version", lambda package, installation: "3.6.0")
    now = resume_inputs.digest_inputs(request, cases)
    assert digests.changed_inputs(before, now) == ["the version of etcd"]


@pytest.mark.needs("linux")
def test_an_attached_cluster_includes_its_site_file():
    site = 'engine = "etcd"\nprefix = "test/"\nnodes = { n1 = "127.0.0.1:2379" }\n'
    write_files({"shop.toml": site})
    before = backend_digests(["attach:shop.toml"])
    edit("shop.toml", "2379", "2479")
    assert digests.changed_inputs(before, backend_digests(["attach:shop.toml"])) == ["shop.toml"]

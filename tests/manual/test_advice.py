"""The settings that the manual recommends are valid, and the guide's commands with them run."""

import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.analysis.metrics.lookup import metric_value
from replication.cli import main
from replication.report.storage.run_directory import read_findings
from tests.support.page_commands import FENCED, INLINE, PLACEHOLDER, block_commands, inline_commands
from tests.support.page_outputs import OUTPUT, SAVED_FILE
from tests.support.pages import DOCS, page_id
from tests.support.paths import ROOT, files_in

GUIDE = [ROOT / "README.md", *files_in(DOCS / "guide", ".md")]
EPAXOS_DOCSTRING = ROOT / "leaderless/epaxos/__init__.py"
WITH_THEIR_OWN_TESTS = "getting-started.md", "textbook-claims.md"
OTHER_PAGES = [*files_in(DOCS / "reference", ".md"), ROOT / "scenarios/README.md"]
# The reference gives these options for other runs than the default one.
CONTEXT = {
    "cluster.nodes=2": [
        "leader-crash",
        "--set=run.side=leader",
        "--set=cluster.leader=like:postgresql",
    ],
    "priority=eu-west": ["wan-three-regions"],
    "speculative_retry=0s": ["leader-crash", "--set=cluster.leaderless=cassandra"],
    "workload.slices.latency=500ms": ["capacity"],
}


def bare_options(page):
    """Return the value of each `--set` that a sentence or table names without a command."""
    text = FENCED.sub("", page.read_text(encoding="utf-8"))
    spans = [" ".join(span.split()) for span in INLINE.findall(text)]
    options = [span for span in spans if re.match(r"--set \S+=", span)]
    return [shlex.split(option)[1] for option in options if not PLACEHOLDER.search(option)]


def commands_with_settings():
    for page in (*GUIDE, EPAXOS_DOCSTRING):
        text = OUTPUT.sub("", page.read_text(encoding="utf-8"))
        for command in [*block_commands(text), *inline_commands(text)]:
            names_a_report = command[:2] in (["simulate", "failover"], ["simulate", "conflicts"])
            if ("--set" in command or names_a_report) and page.name not in WITH_THEIR_OWN_TESTS:
                yield pytest.param(page, command, id=" ".join(command))


def invoke(*arguments):
    return CliRunner().invoke(main, arguments, catch_exceptions=False)


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("page", GUIDE, ids=page_id)
def test_the_guide_recommends_a_setting_as_a_whole_command(page):
    assert bare_options(page) == []


@pytest.mark.long
@pytest.mark.parametrize("option", sorted({o for page in OTHER_PAGES for o in bare_options(page)}))
def test_a_setting_that_the_reference_recommends_is_valid(option):
    result = invoke("validate", *CONTEXT.get(option, ["leader-crash"]), "--set", option)
    assert result.exit_code == 0, result.output


@pytest.mark.extended
@pytest.mark.parametrize(("page", "command"), [*commands_with_settings()])
def test_a_command_of_the_guide_with_a_setting_runs(page, command):
    for name, text in SAVED_FILE.findall(page.read_text(encoding="utf-8")):
        Path(name).write_text(text, encoding="utf-8")
    _, *arguments = command
    if {"failover", "conflicts"} & {*arguments} and "--section" not in arguments:
        arguments += ["--seed", "1"]
    if {"capacity", "steady"} & {*arguments}:
        # These measure the machine, and simulating their thousands of requests takes minutes.
        arguments = [word.split(",")[0] for word in arguments if word != "--serial"]
        result = invoke("validate", *arguments)
    else:
        result = invoke("simulate", *arguments, "--workers", "1")
    has_missed_limit = "MISSED: " in result.output
    assert result.exit_code == (1 if has_missed_limit else 0), result.output


@pytest.mark.long
def test_the_advice_against_rafts_lost_updates_prevents_them():
    text = (DOCS / "guide/unknown-or-surprising-results.md").read_text(encoding="utf-8")
    [row] = re.findall(r"^\| Raft has lost updates .*", text, re.MULTILINE)
    [command] = inline_commands(row)
    assert invoke(*command, "--side", "leader", "--workers", "1").exit_code == 0
    side = read_findings(Path("runs/latest")).sides["leader"]
    assert metric_value(side, "lost-updates") == 0 < metric_value(side, "refused-conflicts")

"""What a person is told of every key of a scenario and every setting of a backend."""

import re
import tomllib

from click.testing import CliRunner

from replication.backends.registry import installed_backends, load_backend
from replication.cli import main
from replication.plan.metrics import MEASURES, suggest_measure
from replication.plan.problems import Problems
from replication.plan.reference import (
    all_tables,
    backend_table,
    part_of,
    scenario_keys,
    scenario_tables,
)
from replication.plan.settings import read_settings
from replication.plan.validation import read_document
from replication.protocol import Backend
from tests.support.paths import ROOT

PAGE = ROOT / "scenarios/README.md"
BACKENDS = [load_backend(name) for name in installed_backends()]


def everything_set(lines: str) -> dict[str, object]:
    """Return the tables that these lines make once every example is in force."""
    return tomllib.loads(re.sub(r"^# (?=\w+ = )", "", lines, flags=re.MULTILINE))


def test_every_key_has_a_meaning_on_lines_of_less_than_100_columns() -> None:
    for table in all_tables(BACKENDS):
        assert all(key.meaning for key in table.keys), table.path
        assert all(len(line) < 100 for line in table.lines()), table.path


def test_every_default_and_every_example_is_as_a_scenario_may_have_it() -> None:
    lines = "\n".join(line for table in scenario_tables() for line in table.lines())
    problems = Problems("reference")
    read_document(everything_set(lines), problems)
    assert problems.lines() == []


def test_the_settings_of_a_backend_are_its_defaults() -> None:
    def read(backend: Backend, lines: str) -> object:
        problems = Problems("reference")
        table = everything_set(lines)[backend.family][backend.name]  # type: ignore[index]
        settings = read_settings(backend, table, (), None, problems)
        assert problems.lines() == []
        return settings

    for backend in BACKENDS:
        text = "\n".join(backend_table(backend).lines())
        assert read(backend, text)
        as_it_comes = re.sub("^# .*$", "", text, flags=re.MULTILINE)
        assert read(backend, as_it_comes) == backend.settings_type()


def test_the_page_beside_the_scenarios_is_current() -> None:
    made = CliRunner().invoke(main, ["settings", "--format", "md"]).stdout
    assert made == PAGE.read_text(), "replication settings --format md > scenarios/README.md"


def test_a_part_is_a_table_a_backend_or_a_key() -> None:
    def told(*part: str) -> list[str]:
        return CliRunner().invoke(main, ["settings", *part]).output.splitlines()

    assert told("raft")[0].startswith("[leader.raft]")
    assert any(line.startswith("[workload.keys]") for line in told("workload"))
    assert told("w")[1].startswith("w = 2")
    assert told("write-p99")[1:] == ["write-p99  write latency, 99th percentile"]
    assert told("p99") == ['nothing is called "p99"; did you mean "write-p99"?']
    assert told("hartbeat") == ['nothing is called "hartbeat"; did you mean "heartbeat"?']


def test_every_path_that_a_message_may_name_is_known() -> None:
    tables = scenario_tables()
    for path in (*scenario_keys(), "fault[2].at", "workload.mix.get", "expect[12].measure"):
        (found,) = part_of(tables, path)
        assert found.keys[0].name in path.split(".")


def test_the_measures_are_listed_with_what_they_mean() -> None:
    told = CliRunner().invoke(main, ["settings", "measures"]).output
    assert all(f"\n{each.name} " in told and each.label in told for each in MEASURES)
    assert suggest_measure("lag") == "; did you mean 'replication-lag-p50'?"
    assert suggest_measure("zzz") == "; `replication settings measures` lists them"
    assert suggest_measure("p99") == "; did you mean 'write-p99'?"

"""The reference of every scenario key and every backend setting."""

import re
import tomllib
from pathlib import Path
from typing import get_args

import pytest
from click.testing import CliRunner

from replication.backends.registry import installed_backends, load_backend
from replication.cli import main
from replication.experiments.suite.definition.language import TOPICS, suite_reference_tables
from replication.experiments.suite.definition.schema import Adaptation, ChartKind, ChartTable, Suite
from replication.experiments.suite.definition.setup_facts import SETUP_NAMES
from replication.plan.load import scenarios_page
from replication.plan.metrics import METRICS, suggest_metric
from replication.plan.problems import Problems
from replication.plan.resolution.backend_settings import read_settings
from replication.plan.schema.parsing import read_document
from replication.plan.schema.reference import (
    all_reference_tables,
    backend_reference_table,
    scenario_keys,
    scenario_reference_tables,
    select_tables,
)
from replication.protocol import Backend
from replication.wording.prose import wrap_prose
from tests.support.page_examples import check_toml
from tests.support.paths import ROOT

PAGE = ROOT / "scenarios/README.md"
BACKENDS = [load_backend(name) for name in installed_backends()]


def parse_with_examples(lines: str) -> dict[str, object]:
    """Parse these lines with every example uncommented."""
    return tomllib.loads(re.sub(r"^# (?=\w+ = )", "", lines, flags=re.MULTILINE))


def settings_output(*arguments: str) -> str:
    result = CliRunner().invoke(main, ["settings", *arguments], env={"COLUMNS": "80"})
    assert result.exit_code == 0, result.output
    return result.stdout


def test_every_key_has_a_description_and_every_text_fits_80_columns() -> None:
    tables = [*all_reference_tables(BACKENDS), *suite_reference_tables()]
    for table in tables:
        assert all(key.description for key in table.keys), table.path
        assert [line for line in table.lines(79) if len(line) > 79] == []
    for text in (*(table.explanation for table in tables), *TOPICS.values()):
        assert [line for line in wrap_prose(text, 79).splitlines() if len(line) > 79] == []


@pytest.mark.long
def test_every_key_and_every_explanation_is_found_by_its_path() -> None:
    files = {"": all_reference_tables(BACKENDS), "suite.": suite_reference_tables()}
    for prefix, tables in files.items():
        for table in tables:
            part = f"{prefix}{table.path}".removesuffix(".")
            output = settings_output(part) if part else settings_output()
            assert wrap_prose(table.explanation, 79) in output, part
            for key in table.keys:
                assert key.assignment in output
                selected = select_tables(tables, f"{table.path}.{key.name}".removeprefix("."))
                # A key with the name of a table is found in the list of its own table.
                assert table.path in [each.path for each in selected] or not table.path, key.name


@pytest.mark.long
def test_the_language_of_suites_is_reachable_from_its_first_part() -> None:
    seen, waiting, printed = set(), ["suite"], ""
    while waiting:
        if (part := waiting.pop()) not in seen:
            seen.add(part)
            output = settings_output(part)
            printed += output
            waiting += re.findall(r"replication settings (suite\S*)", output)
    for table in suite_reference_tables():
        assert all(key.assignment in printed for key in table.keys), table.path
    assert all(wrap_prose(text, 79) in printed for text in TOPICS.values())


def test_every_key_of_a_suite_has_a_valid_default_or_example() -> None:
    tables = suite_reference_tables()
    Suite.model_validate(
        parse_with_examples("\n".join(line for table in tables for line in table.lines()))
    )
    listed = {key.name for table in tables for key in table.keys}
    listed |= {table.path.rpartition(".")[2] for table in tables}
    schema = Suite.model_json_schema()
    for model in (schema, *schema["$defs"].values()):
        assert model["properties"].keys() <= listed


def test_every_rule_fact_and_kind_of_chart_is_explained() -> None:
    texts = {
        TOPICS["rules"]: get_args(Adaptation),
        TOPICS["facts"]: SETUP_NAMES,
        ChartTable.__doc__: get_args(ChartKind),
    }
    for text, names in texts.items():
        assert [name for name in names if not re.search(rf"`{name}`|\n    {name}  ", text)] == []


def test_the_examples_in_the_explanations_of_faults_and_delays_are_valid(tmp_path: Path) -> None:
    explanations = {table.path: table.explanation for table in scenario_reference_tables()}
    [fault] = re.findall(r"^(?:    .*\n)+", explanations["fault"], re.MULTILINE)
    delays = re.findall(r"^    (.*?) +\w+$", explanations["simulation.network"], re.MULTILINE)
    assert len(delays) == 4
    for delay in delays:
        check_toml(f"{fault}\n[simulation.network]\ndelay = {delay}\n", tmp_path)


def test_a_key_of_a_suite_is_found_without_its_table() -> None:
    assert "[[experiment]]" in settings_output("repetitions")
    assert "replication settings suite.control" in settings_output("control")
    assert "[[experiment]]" in settings_output("suite.control")


def test_a_table_with_only_subtables_selects_them() -> None:
    assert "[simulation.network]" in settings_output("simulation")


def test_every_default_and_every_example_is_valid() -> None:
    lines = "\n".join(line for table in scenario_reference_tables() for line in table.lines())
    problems = Problems("reference")
    read_document(parse_with_examples(lines), problems)
    assert problems.lines() == []


def test_the_settings_of_a_backend_are_its_defaults() -> None:
    def read(backend: Backend, lines: str) -> object:
        problems = Problems("reference")
        table = parse_with_examples(lines)[backend.family][backend.name]  # type: ignore[index]
        settings = read_settings(backend, table, (), None, problems)
        assert problems.lines() == []
        return settings

    for backend in BACKENDS:
        text = "\n".join(backend_reference_table(backend).lines())
        assert read(backend, text)
        defaults_only = re.sub("^# .*$", "", text, flags=re.MULTILINE)
        assert read(backend, defaults_only) == backend.settings_type()


@pytest.mark.long
def test_the_scenarios_readme_is_current() -> None:
    assert scenarios_page() == PAGE.read_text(), "run: uv run python tests/support/manual.py"


@pytest.mark.long
def test_the_page_in_markdown_has_every_key() -> None:
    page = settings_output("--format", "md")
    assert all("\n".join(table.lines()) in page for table in all_reference_tables(BACKENDS))


def test_a_part_is_a_table_a_backend_or_a_key() -> None:
    def settings_lines(*part: str) -> list[str]:
        return CliRunner().invoke(main, ["settings", *part]).output.splitlines()

    assert settings_lines("raft")[0].startswith("[leader.raft]")
    assert any(line.startswith("[workload.keys]") for line in settings_lines("workload"))
    assert settings_lines("w")[1].startswith("w = 2")
    assert settings_lines("write-p99")[1:] == ["write-p99  write latency, 99th percentile"]
    assert settings_lines("p99") == [
        'no table, system, key or metric is named "p99"; did you mean "write-p99"?'
    ]
    assert settings_lines("hartbeat") == [
        'no table, system, key or metric is named "hartbeat"; did you mean "heartbeat"?'
    ]


def test_every_path_that_a_message_may_name_is_known() -> None:
    tables = scenario_reference_tables()
    for path in (*scenario_keys(), "fault[2].at", "workload.mix.get", "expect[12].measure"):
        (found,) = select_tables(tables, path)
        assert found.keys[0].name in path.split(".")


def test_the_metrics_are_listed_with_their_labels() -> None:
    output = CliRunner().invoke(main, ["settings", "measures"]).output
    unwrapped = " ".join(output.replace(" * ", " ").split())
    assert all(f" {metric.name} {metric.label}" in unwrapped for metric in METRICS)
    assert suggest_metric("lag") == "; did you mean 'replication-lag-p50'?"
    assert suggest_metric("zzz") == "; `replication settings measures` lists them"
    assert suggest_metric("p99") == "; did you mean 'write-p99'?"

"""The commands ``scenarios``, ``show`` and ``validate`` with suites."""

from pathlib import Path

import pytest

from replication.cli.scenarios import SUITE_QUESTIONS
from replication.plan.load import shipped_suites
from tests.support.harness.small_suite import SUITE, invoke, write_suite


def test_scenarios_lists_every_suite_first() -> None:
    assert SUITE_QUESTIONS.keys() == shipped_suites().keys()
    heading, *lines = invoke("scenarios").output.splitlines()
    assert heading.startswith("Suites")
    assert [line.split()[0] for line in lines[:4]] == [
        "quick",
        "comparison",
        "failover",
        "conflicts",
    ]


def test_show_names_the_scenarios_of_a_suite(tmp_path: Path) -> None:
    result = invoke("show", write_suite(tmp_path))
    assert result.exit_code == 2
    assert "mine.toml is a suite" in result.output
    assert str(tmp_path / "crash.toml") in result.output


def test_validate_accepts_a_suite_and_a_scenario_together(tmp_path: Path) -> None:
    result = invoke("validate", write_suite(tmp_path), tmp_path / "crash.toml")
    assert result.exit_code == 0
    assert "mine.toml: valid suite: Mine" in result.output
    assert "crash.toml: valid: A" in result.output


@pytest.mark.parametrize(
    ("correct", "wrong", "message"),
    [
        ("crash.w2.elected", "crash.w3.elected", 'there is no variant "crash.w3"'),
        ("dynamo.w=2", "dynamo.w=many", "mine.toml: crash.w2: "),
    ],
)
def test_validate_locates_an_error_in_a_suite(
    correct: str, wrong: str, message: str, tmp_path: Path
) -> None:
    path = write_suite(tmp_path)
    path.write_text(SUITE.replace(correct, wrong))
    result = invoke("validate", path)
    assert result.exit_code == 2
    assert message in result.output

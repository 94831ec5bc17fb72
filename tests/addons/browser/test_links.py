"""A link can make a page load neither code nor files."""

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import asdict

from replication.addons.browser.links import SiteScenarios, require_no_code
from replication.addons.browser.requests import Requests
from replication.errors import ConfigError
from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import find_lab
from replication.plan.files import read_toml
from replication.plan.load import find_scenario, list_scenarios
from tests.support.labs import read_solution


def variant(override: str) -> str:
    return f"[[variant]]\nname = 'a'\nset = ['{override}']"


@pytest.fixture
def requests() -> Iterator[Requests]:
    requests = Requests()
    yield requests
    requests.close()


@pytest.mark.parametrize("name", ["simulate_scenario", "watch_scenario"])
@pytest.mark.parametrize(
    "text",
    [
        "cluster.leader = 'planted:backend'",
        'cluster = { leaderless = "planted\\u003abackend" }',
        "cluster.leader = 'node:./planted'",
        "cluster.leader = 'attach:planted.toml'",
        variant("cluster.leader=planted:backend"),
        variant(' cluster.leaderless = "planted\\u003abackend" '),
        variant('cluster={leader="planted:backend"}'),
        variant("leader=planted:backend"),
    ],
)
def test_a_scenario_cannot_name_code(requests: Requests, name: str, text: str) -> None:
    arguments = {"text": text} | ({"seed": None} if name == "simulate_scenario" else {})
    error = json.loads(requests.answer(name, json.dumps(arguments)))["error"]
    assert error.startswith("a scenario on this page cannot load")


def test_a_suite_is_refused_because_it_names_files() -> None:
    with pytest.raises(ConfigError, match="suite"):
        require_no_code({"suite": "mine"})


@pytest.mark.long
def test_built_in_scenarios_name_no_code() -> None:
    for scenario in list_scenarios():
        require_no_code(read_toml(scenario.path))


@pytest.mark.long
def test_the_live_page_opens_only_the_files_and_backends_of_its_site(tmp_path: Path) -> None:
    (tmp_path / "site").mkdir()
    for path in (tmp_path / "site/mine.toml", tmp_path / "other.toml"):
        path.write_bytes(find_scenario("hinted-handoff").read_bytes())
    library = SiteScenarios(tmp_path / "site", ["leader.sharded:backend"])
    plan = library.plan("mine:no-hints", ["cluster.leader=leader.sharded:backend"])
    assert plan.name == "mine:no-hints"
    assert library.questions["mine"] == plan.question
    with pytest.raises(ConfigError, match="does not include"):
        library.plan(str(tmp_path / "other.toml"), ())
    with pytest.raises(ConfigError, match="cannot load"):
        library.plan("mine", ["cluster.leader=leader.raft:backend"])


def test_a_students_code_is_unloaded_before_a_scenario_runs(requests: Requests) -> None:
    lab = find_lab("5")
    files = {lab.file: read_solution(lab)}
    requests.watch_lab({**asdict(Task(lab.name, "-ada")), "files": files})
    assert "quorum" in sys.modules
    requests.watch_scenario(find_scenario("steady").read_text())
    assert "quorum" not in sys.modules
    assert [path.name for path in Path().iterdir()] == ["scenario.toml"]

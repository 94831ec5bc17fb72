"""A stored failover or conflict report offers ``--resume`` only where it would be accepted."""

from pathlib import Path

import pytest

from replication.experiments.built_in.shared.execute import Execution
from tests.support.harness.small_suite import invoke

SETUP = '[run]\nside = "leader"\n[workload]\narrival = { kind = "open", rate = "20/s" }\n'


@pytest.fixture(params=["failover", "conflicts"])
def folder(request, tmp_path, monkeypatch):
    """The folder of a report that was interrupted before its first run."""

    def stop(*arguments, **keywords):
        raise KeyboardInterrupt

    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setattr(Execution, "_run_all", stop)
    Path("mine.toml").write_text(SETUP, encoding="utf-8")
    monkeypatch.setenv("PYTHONHASHSEED", "6640")  # as the command sets it
    assert invoke("simulate", request.param, "mine.toml").exit_code == 130
    return Path("runs/latest").resolve()


@pytest.mark.long
def test_resume_is_offered_only_while_the_inputs_are_unchanged(folder, monkeypatch):
    def offers():
        with monkeypatch.context() as patch:
            patch.delenv("PYTHONHASHSEED")  # which `report` does not set
            outputs = [invoke("report", folder, "--format", name) for name in ("text", "md")]
        return [printed.stdout.count("--resume") for printed in outputs]

    assert offers() == [2, 2]
    Path("mine.toml").write_text(SETUP.replace("20/s", "30/s"), encoding="utf-8")
    assert invoke("simulate", "--resume", folder).exit_code == 2
    assert offers() == [0, 0]
    assert "the setup changed" in invoke("report", folder).stderr


@pytest.mark.long
def test_in_another_directory_the_error_names_that_of_the_report(folder, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert "--resume" not in invoke("report", folder, "--fresh").stdout
    refused = invoke("simulate", "--resume", folder)
    assert refused.exit_code == 2
    assert f"was started in {tmp_path / 'project'}," in refused.stderr
    assert "mine.toml" not in refused.stderr


@pytest.mark.long
def test_a_report_that_was_moved_with_its_inputs_is_resumed(folder, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.chdir((tmp_path / "project").rename(tmp_path / "moved"))
    assert invoke("simulate", "--resume", folder.name).exit_code == 130
    assert "--resume" in invoke("report", folder.name).stdout

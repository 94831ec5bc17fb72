"""Fixtures for the small suite."""

import pytest

from tests.support.harness.small_suite import invoke, write_suite


@pytest.fixture
def suite_file(tmp_path):
    return write_suite(tmp_path)


@pytest.fixture(scope="session")
def finished(tmp_path_factory):
    """The small suite, simulated: the command's result and the suite's folder."""
    folder = tmp_path_factory.mktemp("suite")
    result = invoke("simulate", write_suite(folder), "--out", folder / "runs", "--workers", 1)
    assert result.exit_code == 0, result.output
    return result, (folder / "runs" / "latest").resolve()

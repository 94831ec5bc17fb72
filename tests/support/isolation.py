"""Runs a test that starts a database cluster away from the machine's own network."""

import functools
import os
import subprocess
import sys

from replication.addons.engines.sandbox.namespaces import isolation_prefix
from tests.support.paths import ROOT

INSIDE = "TEST_IS_ISOLATED"


def isolated(test):
    """Run ``test`` in a second pytest under ``isolation_prefix``, as the product runs databases."""

    @functools.wraps(test)
    def run(*arguments, **fixtures):
        if INSIDE in os.environ:
            return test(*arguments, **fixtures)
        node_id = os.environ["PYTEST_CURRENT_TEST"].rpartition(" ")[0]
        folder = fixtures["tmp_path"] / "inner"
        options = ("-q", "-m", "", "-p", "no:cacheprovider", f"--basetemp={folder}")
        result = subprocess.run(
            [*isolation_prefix(), sys.executable, "-m", "pytest", *options, node_id],
            cwd=ROOT,
            env={**os.environ, INSIDE: "1"},
            capture_output=True,
            text=True,
            check=False,
        )
        assert result.returncode == 0, result.stdout + result.stderr
        return None

    return run

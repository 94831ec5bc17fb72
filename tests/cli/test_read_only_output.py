"""A command that cannot write its output suggests ``--out``."""

import errno
import os
from pathlib import Path

import pytest

from tests.support.harness.small_suite import invoke


@pytest.mark.parametrize(
    ("number", "is_suggested"), [(errno.EACCES, True), (errno.EROFS, True), (errno.EIO, False)]
)
def test_out_is_suggested_for_a_read_only_folder(number, is_suggested, tmp_path, monkeypatch):
    def refuse(path, *_, **__):  # permissions would not stop root
        raise OSError(number, os.strerror(number), str(path))

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(Path, "mkdir", refuse)
    result = invoke("simulate", "steady")
    assert (result.exit_code, "--out" in result.stderr) == (4, is_suggested)

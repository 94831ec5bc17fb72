"""The errors that the cluster daemon reports or survives."""

import asyncio
import errno
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from replication.addons.service import daemon
from replication.addons.service.daemon import quote_logs


def test_an_error_quotes_a_log_that_will_be_deleted_instead_of_naming_it(tmp_path: Path) -> None:
    log = tmp_path / "node.log"
    log.write_text("starting\nno space left\n")
    for message, expected in (
        (f"n1 exited; see {log}", "n1 exited; its log ends with:\n    starting\n    no space left"),
        (f"n1 exited; see {log}\n    bye\nn2", "n1 exited; its log ends with:\n    bye\nn2"),
        (f"n1 exited; see {tmp_path}/missing.log", "n1 exited"),
        ("n1 exited; see /var/log/n1", "n1 exited; see /var/log/n1"),
    ):
        assert quote_logs(message, str(tmp_path)) == expected


def test_an_io_error_does_not_count_as_a_deleted_folder(monkeypatch: pytest.MonkeyPatch) -> None:
    lstat = Mock(side_effect=[OSError(errno.EIO, ""), RuntimeError(), None, FileNotFoundError()])
    monkeypatch.setattr(daemon, "os", SimpleNamespace(lstat=lstat))
    monkeypatch.setattr(daemon, "FOLDER_POLL_INTERVAL_S", 0)
    asyncio.run(daemon._wait_until_deleted(Path("socket")))
    assert lstat.call_count == 4

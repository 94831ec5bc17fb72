"""Each platform's branch of ``replication.util.portability``. CI also runs this file under Wine."""

import os
import shlex
import subprocess
import sys
import time
from pathlib import Path

import pytest

from replication.errors import ConfigError
from replication.util import portability


def python(code: str, **environment: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(
        [sys.executable, "-c", f"from replication.util.portability import *\n{code}"],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        env={**os.environ, **environment},
        timeout=120,
    )


def test_refusal_names_the_system_and_the_alternative(monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch, pytest.raises(ConfigError) as caught:  # noqa: PT012
        patch.setattr(sys, "platform", "win32")
        portability.require_linux()
    assert caught.value.problems == (
        "real nodes need Linux, but this is Windows; use replication simulate",
    )


def test_lock_excludes_writers_until_the_rename_but_not_readers(tmp_path: Path) -> None:
    part, whole = tmp_path / "journal.part", tmp_path / "journal"
    with part.open("ab", buffering=0) as file:
        assert portability.try_lock(file)
        file.write(b"line")
        with part.open("ab", buffering=0) as other:
            assert not portability.try_lock(other)
        assert part.read_bytes() == b"line"
        portability.close_and_rename(file, whole)
    with whole.open("ab", buffering=0) as file:
        assert portability.try_lock(file)


def refuse(*arguments: object, **options: object) -> None:
    raise PermissionError


@pytest.mark.parametrize("has_links", [True, False])
def test_link_moves_to_the_newest_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_links: bool
) -> None:
    if not has_links:
        monkeypatch.setattr(Path, "symlink_to", refuse)
    link = tmp_path / "latest"
    assert portability.linked_folder(link) is None
    for name in ("first", "second"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "report.html").touch()
        portability.link_folder(link, name)
        assert portability.linked_folder(link) == tmp_path / name
    assert sorted(os.listdir(tmp_path)) == ["first", "latest", "second"]
    assert (tmp_path / "first/report.html").is_file()


def test_windows_retries_a_rename_while_the_file_is_open(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    attempts = iter([refuse, os.replace])
    (tmp_path / "new").touch()
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "win32")
        patch.setattr(os, "replace", lambda *paths: next(attempts)(*paths))
        portability.replace_file(tmp_path / "new", tmp_path / "old")
    assert os.listdir(tmp_path) == ["old"]


@pytest.mark.parametrize(
    ("word", "quoted"),
    [
        ("run.duration=3s", "run.duration=3s"),
        ("fault[1].at=2s", '"fault[1].at=2s"'),
        ("w=1,2", '"w=1,2"'),
        ("C:\\my labs\\a.toml", '"C:\\my labs\\a.toml"'),
        ("a & b", '"a & b"'),
        ("", '""'),
        ("$(calc)", "'$(calc)'"),
        ('name="a"', "'name=\"a\"'"),
    ],
)
def test_windows_quoting_can_be_split_again(
    word: str, quoted: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "win32")
        result = portability.shell_quote(word)
    assert result == quoted
    assert shlex.split(quoted) == [word]


@pytest.mark.parametrize("clock", ["cpu", "wall"])
def test_timer_interrupts_a_loop_and_ends_with_its_block(clock: portability.Clock) -> None:
    def interrupt(number: int, frame: object) -> None:
        raise TimeoutError

    def spin() -> None:
        while True:
            pass

    with pytest.raises(TimeoutError), portability.interval_timer(clock, 0.01, interrupt):
        spin()
    end = time.process_time() + 0.1
    while time.process_time() < end:
        pass


def test_redirected_output_is_utf8_with_line_feeds() -> None:
    done = python("use_utf8_for_redirected_output(); print('\\u2714')")
    assert done.stdout == "✔\n".encode()


def test_null_device_is_no_terminal() -> None:
    with open(os.devnull, encoding="utf-8") as stream:
        assert not portability.is_terminal(stream)


def test_restart_passes_on_the_environment_and_the_exit_code() -> None:
    code = (
        "sys.exit(int(os.environ.get('CODE') or restart_interpreter({**os.environ, 'CODE': '7'})))"
    )
    assert python(code).returncode == 7


@pytest.mark.long
def test_cpu_limit_ends_an_endless_loop() -> None:
    assert python("limit_cpu_time(1, lambda: os._exit(9))\nwhile True: pass").returncode == 9


def test_worker_ends_with_its_parent() -> None:
    """The worker inherits the output pipe, so ``python`` returns only once the worker has ended."""
    code = """
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
pool = ProcessPoolExecutor(1, get_context("spawn"), die_with_launcher)
print(pool.submit(abs, -5).result(), flush=True)
os._exit(0)
"""
    assert python(code).stdout.strip() == b"5"

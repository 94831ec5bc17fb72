"""The logs of a long-running cluster stay bounded, and a run keeps all its events."""

from pathlib import Path

import pytest

from replication.node.messages import wrap_event
from replication.running.cluster.processes import parse_events
from replication.running.host import log_files
from replication.running.host.log_files import LogFollower, trim_log
from replication.running.host.node import EventLog
from replication.v1 import event_pb2

BYTES_MAX = 2_000


@pytest.fixture(autouse=True)
def small_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_files, "LOG_BYTES_MAX", BYTES_MAX)


def add_event(log: EventLog, time_ns: int) -> None:
    """Add a start at time 0, a role at 1 and 2, link faults at 3, and then events of a key."""
    first = (
        event_pb2.NodeStarted(),
        event_pb2.RoleChanged(term=1),
        event_pb2.RoleChanged(term=2),
        event_pb2.LinkFaultsChanged(),
    )
    event = wrap_event(first[time_ns] if time_ns < 4 else event_pb2.SiblingsExcessive(key="k"))
    event.monotonic_ns = time_ns
    log.add(event)
    log.flush()


def times_ns(lines: bytes) -> list[int]:
    return [event.time_ns for event in parse_events(lines, 0)]


def test_a_standing_node_keeps_its_state_and_its_latest_events(tmp_path: Path) -> None:
    path = tmp_path / "events"
    log = EventLog(path, "n1", is_required=False)
    for time_ns in range(200):
        add_event(log, time_ns)
        assert path.stat().st_size <= BYTES_MAX
    log.close()
    kept = times_ns(path.read_bytes())
    assert kept[3] < 190
    assert kept == [0, 2, 3, *range(kept[3], 200)]
    assert [*tmp_path.iterdir()] == [path]


def test_a_run_keeps_all_events(tmp_path: Path) -> None:
    log = EventLog(tmp_path / "events", "n1", is_required=True)
    for time_ns in range(200):
        add_event(log, time_ns)
    log.close()
    assert times_ns((tmp_path / "events").read_bytes()) == [*range(200)]


@pytest.mark.parametrize("interval", [1, 7])
def test_a_follower_gets_each_event_once(tmp_path: Path, interval: int) -> None:
    log = EventLog(tmp_path / "events", "n1", is_required=False)
    follower, lines = LogFollower(tmp_path / "events"), b""
    for time_ns in range(211):
        add_event(log, time_ns)
        if time_ns % interval == 0:
            lines += follower.read_new_lines()
    log.close()
    assert times_ns(lines) == [*range(211)]


def test_a_follower_waits_for_the_end_of_a_line_and_reads_a_new_file(tmp_path: Path) -> None:
    path = tmp_path / "log"
    follower = LogFollower(path)
    for text, new in (b"a\nb", b"a\n"), (b"a\nbb\n", b"bb\n"), (b"", b""), (b"c\n", b"c\n"):
        path.write_bytes(text)
        assert follower.read_new_lines() == new


@pytest.mark.parametrize("old", [b"old\n" * BYTES_MAX, b"x" * 3 * BYTES_MAX], ids=["lines", "none"])
def test_a_writer_continues_in_a_trimmed_log(tmp_path: Path, old: bytes) -> None:
    path = tmp_path / "log"
    with path.open("ab", buffering=0) as writer:
        writer.write(old)
        trim_log(path)
        writer.write(b"new\n")
    assert path.stat().st_size <= BYTES_MAX
    *earlier, last = path.read_bytes().splitlines()
    assert last == b"new"
    assert {*earlier} <= {b"old"}


def test_the_target_of_a_link_is_not_trimmed(tmp_path: Path) -> None:
    target = tmp_path / "theirs"
    target.write_bytes(b"line\n" * BYTES_MAX)
    (tmp_path / "log").symlink_to(target)
    trim_log(tmp_path / "log")
    assert target.stat().st_size == 5 * BYTES_MAX

"""Programs that speak Maelstrom's protocol take part as replicas."""

import asyncio
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result
from msgspec import Raw

from replication import api
from replication.analysis.findings import SideFindings
from replication.backends.registry import load_backend
from replication.cli import main
from replication.errors import ConfigError, OperationError
from replication.lab.programs import BUSY
from replication.maelstrom import system
from replication.maelstrom.leader_detection import Leading
from replication.maelstrom.process import Message
from replication.maelstrom.requests import Asking
from replication.maelstrom.workloads import Broadcast
from replication.plan.scenario import Scenario, read_scenario
from tests.support.paths import ROOT, TESTS

pytestmark = pytest.mark.processes
MANUAL = ROOT / "docs" / "extend.md"
Write = Callable[[str], Path]
KILL = {"kind": "kill", "target": "n1", "at": "150ms", "for": "200ms"}
SETS = {"kind": "set", "update": {"leaderless": "type"}, "mix": {"get": 0.5, "add": 0.5}}
GOSSIP = """#!/usr/bin/env python3
import json, sys

def send(to, **body):
    print(json.dumps({"src": me, "dest": to, "body": body}), flush=True)

known = set()
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    match body["type"]:
        case "init":
            me = body["node_id"]
        case "topology":
            peers = body["topology"][me]
        case "read":
            send(message["src"], type="read_ok", in_reply_to=body["msg_id"], messages=[*known])
            continue
        case "broadcast":
            known.add(body["message"])
            for peer in peers:
                send(peer, type="gossip", all=[*known])
        case "gossip":
            known |= {*body["all"]}
            continue
    send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"])
"""


def node_of_the_manual() -> str:
    found = re.search(r"```python\n(#!.*?)```", MANUAL.read_text(), re.DOTALL)
    assert found is not None, "the manual has a whole program"
    return found[1]


def quorum_node() -> str:
    """Return an atomic register without a leader."""
    return (TESTS / "support" / "quorum-node").read_text()


@pytest.fixture
def write(tmp_path: Path) -> Write:
    def save(text: str) -> Path:
        path = tmp_path / "my-node"
        path.write_bytes(text.encode())
        path.chmod(0o755)
        return path

    return save


def scenario(
    program: Path,
    *faults: dict[str, Any],
    nodes: int = 3,
    settings: dict[str, Any] | None = None,
    duration: str = "600ms",
    **workload: Any,
) -> Scenario:
    tables = {
        "title": "A short run",
        "question": "Does a program take part?",
        "run": {"duration": duration, "warmup": "0s", "settle": "1s", "operation_timeout": "5s"},
        "cluster": {"nodes": nodes, "leaderless": f"node:{program}"},
        "leaderless": settings or {},
        "workload": {
            "clients": 3,
            "mix": {"get": 0.5, "put": 0.4, "delete": 0.1},
            "keys": {"count": 2},
            "arrival": {"kind": "open", "rate": "100/s"},
            **workload,
        },
        "fault": list(faults),
    }
    return read_scenario(tables, "short", "short.toml")


def run(program: Path, *faults: dict[str, Any], **workload: Any) -> SideFindings:
    """Simulate a side that is a program, and see that nothing of it is left."""
    runs = program.parent / "runs"
    found = api.simulate(scenario(program, *faults, **workload), runs=runs, families=["leaderless"])
    assert not working_in(runs)
    return found.sides["leaderless"]


def working_in(folder: Path) -> list[int]:
    """Return the processes that work in a folder or below."""
    found = []
    for place in Path("/proc").glob("[0-9]*/cwd"):
        try:
            if place.readlink().is_relative_to(folder):
                found.append(int(place.parent.name))
        except OSError:
            continue  # it has ended
    return found


@pytest.mark.parametrize("node", [node_of_the_manual, quorum_node])
@pytest.mark.long
def test_a_right_program_is_right(write: Write, node: Callable[[], str]) -> None:
    side = run(write(node()), KILL)
    assert side.problems == []
    (fault,) = side.faults
    assert fault.effective
    for name in ("linearizability", "durability", "convergence"):
        assert side.findings[name].violations == 0, name
        assert side.findings[name].coverage.judged, name


@pytest.mark.long
def test_a_program_is_preloaded_and_stopped(write: Write) -> None:
    side = run(write(quorum_node()), {**KILL, "kind": "stop"}, preload=True, mix={"get": 1})
    assert side.problems == []
    assert side.faults[0].effective
    counts = side.findings["durability"].counts
    assert (counts["acknowledged"], counts["lost"]) == (2, 0)


@pytest.mark.long
def test_a_wrong_program_is_found_wrong(write: Write) -> None:
    text = quorum_node()
    for right, wrong in (("for node in nodes", "for node in [me]"), ("len(nodes) / 2", "0")):
        assert right in text
        text = text.replace(right, wrong)
    side = run(write(text))  # each replica is alone
    assert side.findings["linearizability"].verdict == "violated"
    assert side.findings["convergence"].verdict == "violated"


@pytest.mark.parametrize("peers", ["peers", "[]"])
@pytest.mark.long
def test_broadcast_is_adding_to_a_set(write: Write, peers: str) -> None:
    side = run(write(GOSSIP.replace("in peers", f"in {peers}")), **SETS)
    assert side.problems == []
    assert side.findings["elements"].coverage.judged
    lost = side.findings["elements"].violations + side.findings["convergence"].violations
    assert bool(lost) == (peers == "[]")


@pytest.mark.long
def test_a_number_is_compared_and_set(write: Write) -> None:
    alone = """#!/usr/bin/env python3
import json, sys
held = {}
for line in sys.stdin:
    message = json.loads(line)
    body, answer = message["body"], {}
    key = body.get("key")
    match body["type"]:
        case "read" if key not in held:
            answer = {"type": "error", "code": 20}
        case "read":
            answer = {"value": held[key]}
        case "write":
            held[key] = body["value"]
        case "cas" if held[key] != body["from"]:
            answer = {"type": "error", "code": 22}
        case "cas":
            held[key] = body["to"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **answer}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
"""
    # Long enough for some of both, however slowly a busy machine begins.
    side = run(write(alone), mix={"get": 0.5, "compare-and-set": 0.5}, nodes=1, duration="3s")
    assert side.problems == []
    swaps = side.findings["linearizability"].coverage.by_kind["compare-and-set"]
    assert swaps > 5
    assert side.findings["linearizability"].violations == 0


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("import json", "its first line has to say what runs it, such as #!/usr/bin/env python3"),
        ("#!/usr/bin/env python3\r\n", "its first line ends as on Windows (CR LF)"),
        ("#!/usr/bin/nothing\n", "its first line names /usr/bin/nothing, which is not there"),
    ],
)
def test_what_can_not_start_is_refused(write: Write, text: str, words: str) -> None:
    with pytest.raises(ConfigError, match=re.escape(words)):
        load_backend(f"node:leader:{write(text)}")


def test_what_is_no_program_is_refused(write: Write, tmp_path: Path) -> None:
    program = write("")
    program.chmod(0o644)
    for path, words in (
        (program, "it is not executable, expected: chmod"),
        (tmp_path, "this is a folder"),
        (tmp_path / "none", "there is no such program"),
    ):
        with pytest.raises(ConfigError, match=words):
            load_backend(f"node:leader:{path}")


@pytest.mark.parametrize(
    ("body", "words"),
    [
        ("echo hello; cat", "n[123] printed a line that is no message .*: hello"),
        ("echo wrong key >&2; exit 3", "ended by itself; see .*node.log\n    wrong key"),
        ("echo what now >&2; cat > /dev/null", "has not answered init within .*\n    what now"),
        (
            """read line; echo '{"src": "n1", "dest": "seq-kv", "body": {}}'; cat > /dev/null""",
            "sent a message to seq-kv: Maelstrom's services are not offered",
        ),
        (
            """read line; echo '{"src": "n1", "dest": "n0", "body": {}}'; cat > /dev/null""",
            "sent a message to n0: the first one is n1, and n0 with --set first=0",
        ),
    ],
)
def test_a_program_that_fails_is_named_with_what_it_said(
    write: Write, monkeypatch: pytest.MonkeyPatch, body: str, words: str
) -> None:
    monkeypatch.setattr(system, "INIT_TIMEOUT_S", 0.3)
    side = run(write(f"#!/bin/sh\n{body}\n"))
    assert re.search(words, side.problems[0])


def test_a_program_of_another_workload_is_named(write: Write) -> None:
    side = run(write(node_of_the_manual()), **SETS)
    assert re.search("n[123] refused topology: error 10, not-supported", side.problems[0])


def test_names_may_begin_with_n0(write: Write) -> None:
    program = write("#!/bin/sh\nread line; echo $line >&2; exit 1\n")
    side = run(program, settings={"node": {"first": 0}})
    assert '"node_ids":["n0","n1","n2"]' in side.problems[0]


def test_a_fault_that_it_can_not_take_is_refused(write: Write) -> None:
    clock = {"kind": "clock", "target": "n1", "offset": "1s", "at": "100ms", "for": "100ms"}
    with pytest.raises(ConfigError, match="clock can't be done to a program: expected kill, "):
        run(write(node_of_the_manual()), clock)


@pytest.mark.long
def test_nothing_stays_behind_a_runner_that_was_killed(write: Write, tmp_path: Path) -> None:
    # What it has started itself, and what ignores the end of its input, ends too.
    program = write("#!/bin/sh\nsleep 1000 &\nsleep 1000\n")
    command = [sys.executable, "-m", "replication", "simulate", "steady", "--side", "leader"]
    runner = subprocess.Popen([*command, "--leader", f"node:{program}"], cwd=tmp_path)
    try:
        # All ten are there, for `unshare --kill-child` can be killed before it has a child to kill.
        wait_for(lambda: [*map(name_of, working_in(tmp_path / "runs"))].count("sleep") == 10)
    finally:
        os.kill(runner.pid, signal.SIGKILL)
        runner.wait()
    wait_for(lambda: not working_in(tmp_path))


def name_of(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/comm").read_text().strip()
    except OSError:  # it has ended
        return ""


def wait_for(found: Callable[[], bool]) -> None:
    for _ in range(600):
        if found():
            return
        time.sleep(0.05)
    raise AssertionError("it does not come to that")


def answering(**body: object) -> Asking:
    """Return clients of a program that answers everything alike."""

    def tell(_: str, line: bytes) -> None:
        number = json.loads(line)["body"]["msg_id"]
        for answers in ([number], number):  # the first one answers nothing
            told = json.dumps({**body, "in_reply_to": answers}).encode()
            asking.answered(Message("n1", "c0", Raw(told)))

    asking = Asking(tell, {"n1": "n1"}, has_leader=False)
    return asking


@pytest.mark.parametrize("code", [20, 22])
def test_what_a_program_refuses_for_what_a_key_holds_has_certainly_failed(code: int) -> None:
    asking = answering(type="error", code=code, text="not now")
    with pytest.raises(OperationError, match="not now") as refused:
        asyncio.run(asking.ask("n1", "write", key=1, value=1))
    assert refused.value.definite


def test_a_program_that_shows_no_list_is_told_so_before_the_load() -> None:
    workload = Broadcast(answering(type="read_ok", messages=3), {}, ["k"])
    with pytest.raises(OperationError, match="messages that are no list"):
        asyncio.run(workload.probe("n1"))


def test_the_leader_is_who_alone_speaks_to_all() -> None:
    leading = Leading(["n1", "n2", "n3"])
    leading.sent("n2", "n1", arrives=True)
    assert leading.leader is None, "a follower hands a request on"
    for peer in ("n2", "n3"):
        leading.sent("n1", peer, arrives=True)
    assert leading.leader == "n1"
    for peer in ("n1", "n2"):
        leading.sent("n3", peer, arrives=False)
    assert leading.leader == "n1", "nobody hears the other"
    leading.forget("n1")
    assert leading.leader is None
    for peer in ("n1", "n3"):
        leading.sent("n2", peer, arrives=peer == "n3")
    assert leading.leader == "n2"


def test_the_leader_is_whom_all_others_ask() -> None:
    leading = Leading(["n1", "n2", "n3"])
    leading.sent("n2", "n1", arrives=True)
    assert leading.leader is None
    leading.sent("n3", "n1", arrives=True)
    assert leading.leader == "n1"
    leading.forget("n1")
    leading.sent("n2", "n1", arrives=False)
    leading.sent("n3", "n1", arrives=False)
    assert leading.leader is None


def lab(program: Path, *arguments: str) -> Result:
    return CliRunner().invoke(main, ["lab", "check", "5", "--node", str(program), *arguments])


@pytest.mark.long
def test_a_lab_checks_a_program_and_says_what_it_can_not_check(
    write: Write, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    program = write(quorum_node())
    found = lab(program, "--part", "1")
    assert "2 of 2 points" in found.output or BUSY in " ".join(found.output.split())
    program.write_text(quorum_node().replace("disk.seek(0)", "disk.seek(0, 2)"))
    found = lab(program, "--part", "3", "--seed", "1")
    assert found.exit_code == 1
    assert "Again: replication lab check 5 --node" in found.output
    found = CliRunner().invoke(main, ["lab", "check", "7", "--node", str(program)])
    assert found.exit_code == 1
    assert "0 of 10 points" in found.output
    assert found.output.count("Not checked with --node: ") == 3

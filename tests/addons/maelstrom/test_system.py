"""Programs that speak Maelstrom's protocol run as replicas."""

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
from replication.addons.maelstrom import system
from replication.addons.maelstrom.leader_detection import LeaderDetector
from replication.addons.maelstrom.process import Message
from replication.addons.maelstrom.requests import RequestClient
from replication.addons.maelstrom.workloads import Broadcast
from replication.analysis.findings import SideFindings
from replication.backends.registry import load_backend
from replication.cli import main
from replication.errors import ConfigError, OperationError
from replication.lab.checking.programs import OVERLOAD_HINT
from replication.plan.scenario import Scenario, read_scenario
from tests.support.paths import ROOT, TESTS

pytestmark = pytest.mark.processes
MANUAL = ROOT / "docs/contributing/extend.md"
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


def manual_example() -> str:
    match = re.search(r"```python\n(#!.*?)```", MANUAL.read_text(), re.DOTALL)
    assert match is not None, "the manual contains a complete program"
    return match[1]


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
    """Run a program as one side, and assert that none of its processes remain."""
    runs = program.parent / "runs"
    findings = api.simulate(
        scenario(program, *faults, **workload), runs=runs, families=["leaderless"]
    )
    assert not pids_in_folder(runs)
    return findings.sides["leaderless"]


def pids_in_folder(folder: Path) -> list[int]:
    """Return the processes whose working directory is in ``folder``."""
    pids = []
    for link in Path("/proc").glob("[0-9]*/cwd"):
        try:
            if link.readlink().is_relative_to(folder):
                pids.append(int(link.parent.name))
        except OSError:
            continue  # it has ended
    return pids


@pytest.mark.parametrize("node", [manual_example, quorum_node])
@pytest.mark.long
def test_correct_program_passes_the_checks(write: Write, node: Callable[[], str]) -> None:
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
def test_incorrect_program_violates_the_checks(write: Write) -> None:
    text = quorum_node()
    for right, wrong in (("for node in nodes", "for node in [me]"), ("len(nodes) / 2", "0")):
        assert right in text
        text = text.replace(right, wrong)
    side = run(write(text))  # the replicas never communicate
    assert side.findings["linearizability"].verdict == "violated"
    assert side.findings["convergence"].verdict == "violated"


@pytest.mark.parametrize("peers", ["peers", "[]"])
@pytest.mark.long
def test_broadcast_is_checked_as_a_set(write: Write, peers: str) -> None:
    side = run(write(GOSSIP.replace("in peers", f"in {peers}")), **SETS)
    assert side.problems == []
    assert side.findings["elements"].coverage.judged
    lost = side.findings["elements"].violations + side.findings["convergence"].violations
    assert bool(lost) == (peers == "[]")


@pytest.mark.long
def test_compare_and_set_is_linearizable(write: Write) -> None:
    single_node = """#!/usr/bin/env python3
import json, sys
values = {}
for line in sys.stdin:
    message = json.loads(line)
    body, answer = message["body"], {}
    key = body.get("key")
    match body["type"]:
        case "read" if key not in values:
            answer = {"type": "error", "code": 20}
        case "read":
            answer = {"value": values[key]}
        case "write":
            values[key] = body["value"]
        case "cas" if values[key] != body["from"]:
            answer = {"type": "error", "code": 22}
        case "cas":
            values[key] = body["to"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **answer}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
"""
    # Long enough for both kinds of operation, even if a busy machine starts slowly.
    side = run(write(single_node), mix={"get": 0.5, "compare-and-set": 0.5}, nodes=1, duration="3s")
    assert side.problems == []
    swaps = side.findings["linearizability"].coverage.by_kind["compare-and-set"]
    assert swaps > 5
    assert side.findings["linearizability"].violations == 0


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("import json", "the first line must name an interpreter, such as #!/usr/bin/env python3"),
        ("#!/usr/bin/env python3\r\n", "the first line has a Windows line ending (CRLF)"),
        (
            "#!/usr/bin/nothing\n",
            "the interpreter in the first line does not exist: /usr/bin/nothing",
        ),
    ],
)
def test_script_with_a_bad_interpreter_line_is_rejected(
    write: Write, text: str, message: str
) -> None:
    with pytest.raises(ConfigError, match=re.escape(message)):
        load_backend(f"node:leader:{write(text)}")


def test_path_that_is_not_a_program_is_rejected(write: Write, tmp_path: Path) -> None:
    program = write("")
    program.chmod(0o644)
    for path, message in (
        (program, "the file is not executable; run: chmod"),
        (tmp_path, "this is a folder"),
        (tmp_path / "none", "program not found"),
    ):
        with pytest.raises(ConfigError, match=message):
            load_backend(f"node:leader:{path}")


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("echo hello; cat", "n[123] printed a line that is not a valid message .*: hello"),
        ("yes hello", "n[123] printed a line that is not a valid message .*: hello"),
        ("echo wrong key >&2; exit 3", "exited unexpectedly; see .*node.log\n    wrong key"),
        ("echo what now >&2; cat > /dev/null", "has not answered init within .*\n    what now"),
        (
            """read line; echo '{"src": "n1", "dest": "seq-kv", "body": {}}'; cat > /dev/null""",
            "sent a message to seq-kv: Maelstrom's services are not supported",
        ),
        (
            """read line; echo '{"src": "n1", "dest": "n0", "body": {}}'; cat > /dev/null""",
            "sent a message to n0: node ids start at n1; use --set first=0 to start at n0",
        ),
    ],
)
@pytest.mark.long
def test_failing_program_is_reported_with_its_output(
    write: Write, monkeypatch: pytest.MonkeyPatch, body: str, message: str
) -> None:
    monkeypatch.setattr(system, "INIT_TIMEOUT_S", 0.3)
    side = run(write(f"#!/bin/sh\n{body}\n"))
    assert re.search(message, side.problems[0])


@pytest.mark.long
def test_program_for_another_workload_is_reported(write: Write) -> None:
    side = run(write(manual_example()), **SETS)
    assert re.search("n[123] refused topology: error 10, not-supported", side.problems[0])


@pytest.mark.long
@pytest.mark.parametrize(
    ("known", "otherwise", "kind"),
    [
        ('"txn"', "sys.exit(1)", "read"),
        ('"txn"', 'answer = {"type": "error", "code": 10}', "read"),
        ('"add", "read"', "sys.exit(1)", "write"),
    ],
)
def test_program_for_transactions_or_counters_is_refused(
    write: Write, known: str, otherwise: str, kind: str
) -> None:
    program = f"""#!/usr/bin/env python3
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    answer = dict(type=body["type"] + "_ok", value=0)
    if body["type"] not in ("init", {known}):
        {otherwise}
    answer["in_reply_to"] = body["msg_id"]
    print(json.dumps(dict(src=message["dest"], dest=message["src"], body=answer)), flush=True)
"""
    side = run(write(program))
    assert f"No replica has served a {kind} request" in side.problems[0]
    assert system.SUPPORTED_WORKLOADS_NOTE in side.problems[0]


@pytest.mark.long
def test_followers_may_leave_their_clients_to_time_out(
    write: Write, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(system, "PROBE_TIMEOUT_S", 0.2)
    # The leader's reply goes to the follower, which drops it.
    text = manual_example().replace("client=client, ", "")
    text = text.replace(
        '    elif body["type"] not in',
        '    elif "in_reply_to" in body:\n        pass\n    elif body["type"] not in',
    )
    program = write(text)
    tables = scenario(program, duration="1s").plan.scenario
    tables = {
        **tables,
        "run": {**tables["run"], "operation_timeout": "200ms"},
        "cluster": {"nodes": 3, "leader": f"node:{program}"},
    }
    findings = api.simulate(
        read_scenario(tables, "short", "short.toml"),
        families=["leader"],
        runs=program.parent / "runs",
    )
    side = findings.sides["leader"]
    assert side.problems == []
    assert side.findings["linearizability"].coverage.judged
    assert side.findings["linearizability"].violations == 0


@pytest.mark.long
def test_node_ids_may_start_at_n0(write: Write) -> None:
    program = write("#!/bin/sh\nread line; echo $line >&2; exit 1\n")
    side = run(program, settings={"node": {"first": 0}})
    assert '"node_ids":["n0","n1","n2"]' in side.problems[0]


def test_unsupported_fault_is_rejected(write: Write) -> None:
    clock = {"kind": "clock", "target": "n1", "offset": "1s", "at": "100ms", "for": "100ms"}
    with pytest.raises(ConfigError, match="cannot inject clock into a program: expected kill, "):
        run(write(manual_example()), clock)


@pytest.mark.long
def test_no_process_survives_a_killed_runner(write: Write, tmp_path: Path) -> None:
    # This includes the program's children, and processes that ignore the end of their input.
    program = write("#!/bin/sh\nsleep 1000 &\nsleep 1000\n")
    command = [sys.executable, "-m", "replication", "simulate", "steady", "--side", "leader"]
    runner = subprocess.Popen([*command, "--leader", f"node:{program}"], cwd=tmp_path)
    try:
        # Wait for all ten: `unshare --kill-child` could be killed before it has a child to kill.
        wait_for(
            lambda: [*map(process_name, pids_in_folder(tmp_path / "runs"))].count("sleep") == 10
        )
    finally:
        os.kill(runner.pid, signal.SIGKILL)
        runner.wait()
    wait_for(lambda: not pids_in_folder(tmp_path))


def process_name(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/comm").read_text().strip()
    except OSError:  # it has ended
        return ""


def wait_for(condition: Callable[[], bool]) -> None:
    for _ in range(600):
        if condition():
            return
        time.sleep(0.05)
    raise AssertionError("the condition was not met in time")


def client_with_fixed_reply(**body: object) -> RequestClient:
    """Return a client of a fake program that sends the same reply to every request."""

    def write_line(_: str, line: bytes) -> None:
        number = json.loads(line)["body"]["msg_id"]
        for reply_to in ([number], number):  # the first reply matches no request
            reply = json.dumps({**body, "in_reply_to": reply_to}).encode()
            client.on_reply(Message("n1", "c0", Raw(reply)))

    client = RequestClient(write_line, {"n1": "n1"}, has_leader=False)
    return client


@pytest.mark.parametrize("code", [20, 22])
def test_missing_key_and_failed_precondition_are_definite_errors(code: int) -> None:
    client = client_with_fixed_reply(type="error", code=code, text="not now")
    with pytest.raises(OperationError, match="not now") as refused:
        asyncio.run(client.request("n1", "write", key=1, value=1))
    assert refused.value.definite


def test_read_reply_without_a_list_fails_the_probe() -> None:
    workload = Broadcast(client_with_fixed_reply(type="read_ok", messages=3), {}, ["k"])
    with pytest.raises(OperationError, match="`messages` is not a list"):
        asyncio.run(workload.probe("n1"))


def test_leader_is_the_only_node_that_sends_to_all_others() -> None:
    detector = LeaderDetector(["n1", "n2", "n3"])
    detector.record_message("n2", "n1", arrives=True)
    assert detector.leader is None, "a follower forwards a request"
    for peer in ("n2", "n3"):
        detector.record_message("n1", peer, arrives=True)
    assert detector.leader == "n1"
    for peer in ("n1", "n2"):
        detector.record_message("n3", peer, arrives=False)
    assert detector.leader == "n1", "the messages of n3 do not arrive"
    detector.forget_node("n1")
    assert detector.leader is None
    for peer in ("n1", "n3"):
        detector.record_message("n2", peer, arrives=peer == "n3")
    assert detector.leader == "n2"


def test_leader_is_the_node_that_all_others_send_to() -> None:
    detector = LeaderDetector(["n1", "n2", "n3"])
    detector.record_message("n2", "n1", arrives=True)
    assert detector.leader is None
    detector.record_message("n3", "n1", arrives=True)
    assert detector.leader == "n1"
    detector.forget_node("n1")
    detector.record_message("n2", "n1", arrives=False)
    detector.record_message("n3", "n1", arrives=False)
    assert detector.leader is None


def lab(program: Path, *arguments: str) -> Result:
    return CliRunner().invoke(main, ["lab", "check", "5", "--node", str(program), *arguments])


@pytest.mark.long
def test_lab_checks_a_program_and_reports_unchecked_parts(
    write: Write, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    program = write(quorum_node())
    result = lab(program, "--part", "1")
    assert "2 of 2 points" in result.output or OVERLOAD_HINT in " ".join(result.output.split())
    program.write_text(quorum_node().replace("disk.seek(0)", "disk.seek(0, 2)"))
    result = lab(program, "--part", "3", "--seed", "1")
    assert result.exit_code == 1
    assert "Reproduce: replication lab check 5 --node" in result.output
    result = CliRunner().invoke(main, ["lab", "check", "7", "--node", str(program)])
    assert result.exit_code == 1
    assert "0 of 10 points" in result.output
    assert result.output.count("Not checked with --node: ") == 3

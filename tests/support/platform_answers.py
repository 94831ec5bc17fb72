"""Runs the installed ``replication`` command, and records its answers to compare between platforms.

    python tests/support/platform_answers.py FOLDER [GROUP...]

It works in the new folder FOLDER, and writes the exit code and output of each command, and a hash
of each history, to FOLDER/answers.txt. Time stamps and path separators are normalized, so the file
must be the same on every platform. It fails if a command has an unexpected exit code. The default
group is "core"; "all" runs every group. It imports nothing from the checkout.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
from hashlib import sha256
from pathlib import Path
from urllib.parse import parse_qs, urlsplit
from urllib.request import ProxyHandler, Request, build_opener

COMMAND = shutil.which("replication", path=sysconfig.get_path("scripts"))
SOLUTIONS = Path(__file__).resolve().parents[1] / "lab/solutions"
HISTORY = """\
{"process": 0, "type": "invoke", "f": "write", "value": "\u0159"}
{"process": 0, "type": "ok", "f": "write", "value": "\u0159"}
{"process": 0, "type": "invoke", "f": "write", "value": "\u65e5"}
{"process": 0, "type": "ok", "f": "write", "value": "\u65e5"}
{"process": 1, "type": "invoke", "f": "read", "value": null}
{"process": 1, "type": "ok", "f": "read", "value": "\u0159"}
"""  # a stale read, of values that cp1252 lacks
COMMAND_TIMEOUT_S = 900
SHORT = ("--set", "run.duration=2s")


def record(text: str) -> None:
    text = text.replace(os.getcwd(), "FOLDER")
    text = re.sub(r"\d{8}T\d{6}Z|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d", "TIME", text)
    text = re.sub(r'"([\w.-]+(?:\\[\w.-]+)+)"', r"\1", text).replace("\\", "/")
    with open("answers.txt", "a", encoding="utf-8", newline="\n") as answers:
        answers.write(text.rstrip() + "\n")


def replication(*arguments: str, expect: tuple[int, ...] = (0,), quiet: bool = False) -> str:
    """Run a command, record its exit code and, unless ``quiet``, its output; return the output."""
    done = subprocess.run(
        [COMMAND, *arguments],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=COMMAND_TIMEOUT_S,
    )
    output, errors = done.stdout.decode(), done.stderr.decode()
    if done.returncode not in expect or "Traceback" in errors:
        sys.exit(f"replication {' '.join(arguments)}: exit {done.returncode}\n{output}{errors}")
    record(f"$ replication {' '.join(arguments)}: exit {done.returncode}\n{output * (not quiet)}")
    return output + errors


def record_histories(runs: str) -> None:
    files = [*Path(runs).rglob("history.jsonl"), *Path(runs).rglob("events.jsonl")]
    assert files, f"{runs} has no history"
    record("\n".join(sorted(sha256(file.read_bytes()).hexdigest() for file in files)))


def start_lab(folder: str, *edits: tuple[str, str]) -> None:
    """Start the quorum lab, and write its solution with ``edits`` and Windows line ends."""
    replication("lab", "start", "5", folder, "--student", "ada")
    text = (SOLUTIONS / "05-quorums/solution.py").read_text(encoding="utf-8")
    for old, new in edits:
        assert old in text, old
        text = text.replace(old, new)
    Path(folder, "quorum.py").write_text(text, encoding="utf-8", newline="\r\n")


def record_page(*arguments: str) -> None:
    """Start a command that serves the live page, and record the engine's first response."""
    command = [COMMAND, *arguments, "--no-browser"]
    # With this hash seed the command does not restart itself, so ``kill`` reaches the server.
    environment = {**os.environ, "PYTHONHASHSEED": "6640"}
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment) as server:
        try:
            url = next(line for line in map(bytes.decode, server.stdout) if line.startswith("http"))
            address, opener = urlsplit(url.strip()), build_opener(ProxyHandler({}))
            with opener.open(address.geturl()) as page:
                assert b"<html" in page.read()
            headers = {"X-Key": parse_qs(address.query)["key"][0], "X-Page": "1"}
            body = json.dumps({"open": {"scenario": "leader-crash", "seed": 1}}).encode()
            with opener.open(Request(f"http://{address.netloc}/engine", body, headers)) as response:
                answer = response.read()
            assert "error" not in json.loads(answer), answer
            record(f"$ replication {' '.join(arguments)}\n{sha256(answer).hexdigest()}")
        finally:
            server.kill()


def core() -> None:
    replication("simulate", "leader-crash", "--workers", "1")
    record_histories("runs")
    Path("stale.jsonl").write_text(HISTORY, encoding="utf-8")
    replication("check", "stale.jsonl", expect=(1,))
    start_lab("quorums")
    replication("lab", "check", "quorums", "--part", "2")


def runs() -> None:
    replication("simulate", "steady", *SHORT, "--seeds", "1-2", "--workers", "2", "--out", "many")
    replication("new", "own.toml")
    replication("validate", str(Path("own.toml").resolve()), quiet=True)
    record_histories("many")
    replication("simulate", "steady", *SHORT, "--out", "one")
    replication("check", "one/latest")
    replication("report", "--out", "one", "--fresh")
    replication("report", "--out", "one", "--format", "csv")
    replication("runs", "--out", "one")
    replication("scenarios")
    replication("show", "real-crash")
    replication("systems", quiet=True)
    record_page("live")


def suite() -> None:
    replication(
        "simulate", "conflicts", "--full", "--seed", "1", "--workers", "2", "--out", "suite"
    )
    record_histories("suite")


def fuzz() -> None:
    replication("fuzz", "storm", "--seeds", "1-4", "--workers", "2", "--out", "fuzzed", quiet=True)
    [journal] = Path("fuzzed/campaigns").iterdir()
    record("\n".join([journal.name, *journal.read_text(encoding="utf-8").splitlines()[1:]]))


def decide() -> None:
    needs = 'reads_per_s = 10\nwrites_per_s = 5\nlongest_outage = "60s"\n'
    Path("needs.toml").write_text(needs, encoding="utf-8")
    replication("decide", "needs.toml", "--workers", "2", "--out", "decided")


def labs() -> None:
    start_lab("solved")
    replication("lab", "check", "solved")
    replication("lab")
    replication("lab", "submit", "solved")
    start_lab("forgets", ("self.values[key] = self.disk[key] = value", "self.values[key] = value"))
    replication("lab", "check", "forgets", "--part", "3", expect=(1,))
    record_page("lab", "watch", "3", "forgets")
    for folder, statement in (("spins", "while True: pass"), ("writes", "open('file', 'w')")):
        start_lab(folder, ("\nbackend = ", f"\n{statement}\nbackend = "))
        replication("lab", "check", folder, "--part", "1", expect=(1,))
    start_lab("hangs", ("def start(self):\n", "def start(self):\n        while True: pass\n"))
    assert "infinite loop" in replication("lab", "check", "hangs", "--part", "1", expect=(1,))
    replication("lab", "start", "1", "experiment", "--student", "ada")
    replication("lab", "check", "experiment", expect=(1,))
    Path("submissions").mkdir()
    shutil.copytree("writes", "submissions/ada")
    graded = replication("lab", "grade", "submissions", "--workers", "1", "--unconfined")
    assert "not confined" in graded or sys.platform == "linux"


def refusals() -> None:
    """Commands that need Linux must say so in one line. Nothing is recorded."""
    if sys.platform == "linux":
        return
    for command in (
        *("compare steady", "run steady --side leader", "up raft", "down", "status", "renew"),
        *("kv get k", "fault kill n1", "record", "publish site", "systems --get etcd"),
        *("live --real", "decide --real", "lab check 5 --node program"),
        *("simulate steady --leader node:program", "new site.toml --attach compose.yaml"),
    ):
        done = subprocess.run(
            [COMMAND, *command.split()], stdin=subprocess.DEVNULL, capture_output=True, text=True
        )
        assert done.returncode == 2, (command, done)
        assert re.fullmatch(r".* need Linux, but this is \w+; .*\n", done.stderr), (command, done)


GROUPS = {group.__name__: group for group in (core, runs, suite, fuzz, decide, labs, refusals)}

if __name__ == "__main__":
    folder, *names = sys.argv[1:]
    os.makedirs(folder)
    os.chdir(folder)
    # Wider than any output, because a Windows console has one usable column less.
    os.environ["COLUMNS"] = "120"
    for name in GROUPS if names == ["all"] else names or ["core"]:
        GROUPS[name]()

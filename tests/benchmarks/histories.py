"""Benchmark of `replication check` on a file of operations, compared with Porcupine.

    uv run python -m tests.benchmarks.histories --operations 10000,100000,1000000

Each row runs in its own process and reports CPU seconds and peak memory, including parsing. The
histories are valid, with 16 concurrent clients and 100 operations per key. Porcupine needs Go.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random
from signal import SIGKILL
from tempfile import TemporaryDirectory

CLIENTS = 16
PER_KEY = 100
PORCUPINE = "github.com/anishathalye/porcupine@v1.3.1"
CHANGES = {"register": "write", "list": "append", "set": "add", "counter": "add"}
READS = {"register": 0.5, "list": 0.05, "set": 0.05, "counter": 0.5}


def rows(kind: str, operations: int, rng: Random) -> Iterator[tuple[object, ...]]:
    """Yield (client, op, key, value, start, end); each took effect at its midpoint."""
    free = [0] * CLIENTS
    times = []
    for number in range(operations):
        client = number % CLIENTS
        start = free[client] + rng.randrange(1, 50)
        free[client] = start + rng.randrange(1, 400)
        times.append((start, free[client], client))
    stored: dict[int, list[int]] = {}
    for number, (start, end, client) in enumerate(sorted(times, key=sum)):
        key = rng.randrange(operations // PER_KEY)
        values = stored.setdefault(key, [])
        if rng.random() >= READS[kind]:
            value = 1 if kind == "counter" else number
            values.append(value)
            yield client, CHANGES[kind], key, value, start, end
        elif kind == "register":
            yield client, "read", key, values[-1] if values else "", start, end
        elif kind == "counter":
            yield client, "read", key, len(values), start, end
        else:
            yield client, "read", key, f'"{json.dumps(values)}"', start, end


def cost(command: Sequence[str | Path], limit_s: int | None) -> str:
    """Run a command; return its CPU seconds and peak memory."""
    process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    assert process.stdout is not None, "it is a pipe"
    limit = threading.Timer(limit_s or threading.TIMEOUT_MAX, process.kill)
    limit.start()
    output = process.stdout.read()
    process.stdout.close()
    _, status, used = os.wait4(process.pid, 0)
    limit.cancel()
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode == -SIGKILL:
        return f"no answer in {limit_s} s"
    assert "PASS" in output or "true" in output, f"the history is valid: {output}"
    return f"{used.ru_utime + used.ru_stime:.1f} s, {used.ru_maxrss / 1024:,.0f} MiB"


def build_porcupine(folder: Path) -> Path | None:
    if shutil.which("go") is None:
        return None
    shutil.copy(Path(__file__).parent / "porcupine" / "main.go", folder)
    for command in (["mod", "init", "check"], ["get", PORCUPINE], ["build", "-o", "check"]):
        subprocess.run(["go", *command], cwd=folder, check=True, capture_output=True)
    return folder / "check"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--operations", default="10000,100000,1000000")
    parser.add_argument("--kinds", default=",".join(CHANGES))
    parser.add_argument("--limit", type=int, default=60, help="Porcupine's timeout in seconds.")
    arguments = parser.parse_args()
    with TemporaryDirectory() as name:
        folder = Path(name)
        porcupine = build_porcupine(folder)
        print("| operations | of | replication check | Porcupine |\n| ---: | --- | ---: | ---: |")
        for operations in map(int, arguments.operations.split(",")):
            for kind in arguments.kinds.split(","):
                path = folder / "operations.csv"
                with path.open("w") as stream:
                    stream.write("client,op,key,value,start,end\n")
                    for row in rows(kind, operations, Random(7)):
                        stream.write(",".join(map(str, row)) + "\n")
                command = [sys.executable, "-m", "replication", "check", path]
                ours = cost(command, None)
                theirs = "-"
                if porcupine is not None and kind in ("register", "list"):
                    theirs = cost([porcupine, path], arguments.limit)
                print(f"| {operations:,} | {kind} | {ours} | {theirs} |", flush=True)


if __name__ == "__main__":
    main()

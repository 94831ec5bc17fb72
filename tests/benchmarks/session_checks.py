"""The CPU time of checking a long history, relative to an earlier commit.

    uv run python -m tests.benchmarks.session_checks b2d810d8 [--rounds 5] [--times 10]

A usual history has 200 operations per second for 10 s. This one lasts ``--times`` as long, and the
earlier commit simulates it once with Dynamo. "usual" has the default keys and no fault. In
"siblings", 12 clients share 10 keys with R = W = 1, and a partition lasts a third of the run.

Both commits check the same history at the same time, which cancels the drift of the machine's
speed. Each measures the four session checks alone, and then all checks, from a fresh ``View``.
"""

import argparse
import gc
import json
import subprocess
import sys
import time
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from replication.analysis.checks import CHECKS, sessions
from replication.checker.view import View
from replication.history.files import read_history

SCENARIO = """
[run]
side = "leaderless"
duration = "{duration_s}s"
[workload]
arrival = {{ kind = "open", rate = "200/s" }}
"""
SIBLINGS = """
clients = 12
keys = {{ count = 10 }}
[leaderless.dynamo]
r = 1
w = 1
[[fault]]
kind = "partition"
shape = "halves"
at = "{third_s}s"
for = "{third_s}s"
"""
SCENARIOS = {"usual": SCENARIO, "siblings": SCENARIO + SIBLINGS}
USUAL_DURATION_S = 10


def time_checks(path: Path) -> dict[str, float]:
    """Return the CPU seconds of the checks. This runs on the sources of either commit."""
    gc.disable()  # as during the analysis of a run
    history, seconds = read_history(path), {}
    for label, checks in (("session checks", sessions.CHECKS), ("all checks", CHECKS)):
        started_s = time.process_time()
        view = View(history)
        for check in checks:
            if check.applies(view):
                check.judge(view)
        seconds[label] = time.process_time() - started_s
    return seconds


def simulate(name: str, times: int, earlier: Path, folder: Path) -> Path:
    """Simulate a scenario with the earlier commit, and return the folder of its history."""
    duration_s, scenario = USUAL_DURATION_S * times, folder / f"{name}.toml"
    scenario.write_text(SCENARIOS[name].format(duration_s=duration_s, third_s=duration_s // 3))
    command = [sys.executable, "-m", "replication", "simulate", scenario, "--quiet"]
    subprocess.run(
        [*command, "--out", folder / name], cwd=earlier, stdout=subprocess.DEVNULL, check=False
    )
    return (folder / name / "latest" / "leaderless").resolve()


def describe_history(path: Path) -> str:
    from replication.analysis.analyse import analyse
    from replication.analysis.metrics.lookup import metric_value

    history = read_history(path)
    stale = metric_value(analyse(history), "stale-reads")
    siblings = max(len(operation.seen) for operation in history.operations)
    return f"{len(history.operations):,} operations, {stale:,.0f} stale reads, {siblings} siblings"


def measure_pair(commits: tuple[Path, Path], path: Path) -> list[dict[str, float]]:
    from tests.benchmarks.paired import script_on

    scripts = [script_on(sources, "session_checks.py", "--time", path) for sources in commits]
    children = [subprocess.Popen(**script, stdout=subprocess.PIPE) for script in scripts]
    outputs = [child.communicate()[0] for child in children]
    if any(child.returncode for child in children):
        raise SystemExit("a check failed")
    return [json.loads(output) for output in outputs]


def main() -> None:
    from tests.benchmarks.command_times import export_commit
    from tests.support.paths import ROOT

    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("commit")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--times", type=int, default=10)
    parser.add_argument("--only", action="append", choices=SCENARIOS)
    options = parser.parse_args()
    with TemporaryDirectory() as earlier, TemporaryDirectory() as folder:
        export_commit(options.commit, Path(earlier))
        for name in options.only or SCENARIOS:
            path = simulate(name, options.times, Path(earlier), Path(folder))
            print(f"{name}: {describe_history(path)}", flush=True)
            pairs = [measure_pair((Path(earlier), ROOT), path) for _ in range(options.rounds)]
            for label in pairs[0][0]:
                ratios = [now[label] / before[label] for before, now in pairs]
                seconds = median(now[label] for _, now in pairs)
                ratio = f"{median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
                print(f"  {label}: {seconds:.2f} CPU seconds, ratio {ratio}", flush=True)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--time"]:
        print(json.dumps(time_checks(Path(sys.argv[-1]))))
    else:
        main()

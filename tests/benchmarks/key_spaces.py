"""The cost of a workload with 100 million keys, divided by its cost with 1,000 keys.

    uv run python -m tests.benchmarks.key_spaces [--rate 200/s] [--duration 5s] [WORKLOAD ...]

Each figure is for one process of ``replication simulate``, with both sides and their reports.
No key is preloaded.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path

COUNTS = (1_000, 100_000_000)
PICKS = ("uniform", "zipfian", "scrambled-zipfian", "hotspot", "latest")
WORKLOADS = (*PICKS, "ycsb-a", "ycsb-d")


def measure(workload, count, options):
    """Return the CPU seconds and the peak resident set size of one simulation."""
    choice = f'keys.pick = "{workload}"' if workload in PICKS else f'kind = "{workload}"'
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "keys.toml").write_text(f"""
            title = "Key spaces"
            question = "What do unused keys cost?"
            run.duration = "{options.duration}"
            cluster.nodes = 3
            [workload]
            arrival = {{ kind = "open", rate = "{options.rate}" }}
            keys.count = {count}
            preload = false
            {choice}
        """)
        command = [sys.executable, "-m", "replication", "simulate", "keys.toml"]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise SystemExit(f"{workload} with {count:,} keys failed")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("workloads", nargs="*", default=WORKLOADS, metavar="WORKLOAD")
    parser.add_argument("--rate", default="200/s")
    parser.add_argument("--duration", default="5s")
    options = parser.parse_args()
    print(f"{'workload':20}{'CPU time':>10}{'peak memory':>14}")
    for workload in options.workloads:
        small, large = (measure(workload, count, options) for count in COUNTS)
        print(f"{workload:20}{large[0] / small[0]:10.2f}{large[1] / small[1]:14.2f}", flush=True)


if __name__ == "__main__":
    main()

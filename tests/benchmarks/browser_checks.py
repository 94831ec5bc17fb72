"""Compares the time of ``lab check`` in a browser with its time on the command line.

    python -m tests.benchmarks.browser_checks [LAB...]      by default, labs 2, 5 and 7

Each checks the reference solution. The command line's time includes starting Python; the browser's
is from pressing Check, once Python has loaded. The exit code is 1 if a ratio of wall-clock times is
above 3, or the download is 15 MB or more. Run it on an idle machine.
"""

import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from replication.lab.definition.courses import find_lab
from tests.support.harness.lab_site import open_site
from tests.support.labs import read_solution

RATIO_MAX = 3
DOWNLOAD_MB_MAX = 15


def run_command(folder: Path, *arguments: str) -> str:
    command = [sys.executable, "-m", "replication", *arguments]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    assert done.returncode in (0, 1), done.stderr
    return done.stdout


def main(folder: Path, names: list[str]) -> bool:
    run_command(folder, "publish", "site", "--no-manual")
    with open_site(folder / "site") as site:
        start = time.perf_counter()
        site.start_lab(5, "ada", {})
        print(f"sheet and editor: {time.perf_counter() - start:.1f} s")
        site.wait_for_python()
        print(f"Python: {time.perf_counter() - start:.1f} s")
        download_mb = sum(path.stat().st_size for path in site.host.sent) / 1e6
        print(f"download: {download_mb:.2f} MB")
        ratios = []
        for lab in map(find_lab, names):
            run_command(folder, "lab", "start", lab.name, lab.name, "--student", "ada")
            files = {name: read_solution(lab, name) for name in lab.files}
            for name, text in files.items():
                (folder / lab.name / name).write_text(text, encoding="utf-8")
            start = time.perf_counter()
            points = run_command(folder, "lab", "check", lab.name).splitlines()[0]
            native_s = time.perf_counter() - start
            site.start_lab(lab.number, "ada", files)
            site.wait_for_python()
            start = time.perf_counter()
            assert site.check() == points
            browser_s = time.perf_counter() - start
            ratios.append(browser_s / native_s)
            times = f"command line {native_s:.1f} s, browser {browser_s:.1f} s"
            print(f"{lab.name}: {points}; {times}, ratio {ratios[-1]:.1f}", flush=True)
    return max(ratios) <= RATIO_MAX and download_mb < DOWNLOAD_MB_MAX


if __name__ == "__main__":
    with TemporaryDirectory() as temporary:
        sys.exit(not main(Path(temporary), sys.argv[1:] or ["2", "5", "7"]))

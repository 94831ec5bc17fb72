"""The samples in ``tests/earlier``. Each folder is named after the commit that wrote its files."""

import json
import sqlite3
import tomllib
from contextlib import closing
from pathlib import Path
from shutil import copytree

from tests.support.paths import TESTS

EARLIER = TESTS / "earlier"
FIRST, LATEST = EARLIER / "4dae28d", EARLIER / "56b89e0f"
RELEASE_0_11 = EARLIER / "187d8bcd"  # the last with findings 3, suite.json 6 and results.db 6
RELEASE_0_12 = EARLIER / "a8a04d62"  # the first with findings 4 and results.db 7


def releases_with(name: str) -> list[Path]:
    return sorted(path.parent for path in EARLIER.glob(f"*/{name}"))


def exceptions(kind: str) -> set[str]:
    """Return the documented "names" or "examples" of the latest release that have been removed."""
    text = (EARLIER / "exceptions.toml").read_text(encoding="utf-8")
    listed = tomllib.loads(text).get("exception", [])
    assert all(exception["step"] for exception in listed)
    return {item for exception in listed for item in exception.get(kind, ())}


def copy_suite(sample: Path, runs: Path) -> Path:
    """Restore a suite's folder. Git ignores folders named "runs", so a sample has none."""
    folder = copytree(sample, runs / "20261226T190703Z-tiny-1")
    cases = json.loads((folder / "suite.json").read_bytes())["cases"].values()
    (folder / "runs").mkdir()
    for name in {name for case in cases for names in case["runs"].values() for name in names}:
        source = folder / name if (folder / name).exists() else folder / "run"
        source.rename(folder / "runs" / name)
    return folder


def restore_database(release: Path, path: Path) -> Path:
    with closing(sqlite3.connect(path)) as database:
        database.executescript((release / "results.sql").read_text(encoding="utf-8"))
    return path

"""Exports the live page as a static site; the same engine runs in the browser with Pyodide."""

import os
import subprocess
import sys
from collections.abc import Sequence
from html import escape
from io import BytesIO
from pathlib import Path
from shutil import copyfile
from zipfile import ZIP_DEFLATED, ZipFile

from replication.addons.live.library import InstalledScenarios, pack_scenario_plans
from replication.addons.live.server import PAGE, url_fragment
from replication.backends import models
from replication.backends.registry import LIKE
from replication.errors import ConfigError

PYODIDE = ("pyodide.mjs", "pyodide.asm.mjs", "pyodide.asm.wasm", "python_stdlib.zip")
LOCK = "pyodide-lock.json"
FAMILIES = ("leader", "leaderless")  # packages whose backends are always bundled
# A subprocess imports the engine to list exactly the modules that the page needs. Protobuf's
# compiled extension does not run in a browser; its pure-Python implementation does.
_IMPORTS = """
import importlib, sys
import leader.multi_leader, leader.primary_backup, leader.raft, leader.sharded
import leaderless.dynamo, leaderless.epaxos, replication.addons.live.engine
own = [name.partition(":")[0] for name in sys.argv[1:]]
for name in own:
    importlib.import_module(name)
if "msgspec" in sys.modules:
    sys.exit("msgspec")
packages = {"google", "leader", "leaderless", "replication", *(name.split(".")[0] for name in own)}
for name, module in sorted(sys.modules.items()):
    if name.split(".")[0] in packages:
        if getattr(module, "__file__", None):
            print(name, module.__file__)
"""


def export(
    folder: Path,
    pyodide: str,
    scenario: str = "",
    overrides: Sequence[str] = (),
    seed: int | None = None,
) -> Path:
    """Export the live page as a static site in ``folder``; return the path of its index page.

    The page opens with ``scenario``. ``pyodide`` is the location of the Pyodide runtime: a URL, or
    a local folder whose files are copied into the site.
    """
    library = InstalledScenarios()
    lesson = library.plan(scenario, overrides, seed)
    chosen = [choice.path for choice in lesson.backends.values()]
    engine = _zip_modules([path for path in chosen if path.partition(".")[0] not in FAMILIES])
    remote = pyodide.startswith(("http://", "https://"))
    if not remote and not (Path(pyodide) / PYODIDE[0]).is_file():
        problem = f"{PYODIDE[0]} is missing. The site needs Pyodide (Python for browsers)"
        advice = "run `npm install pyodide`, and pass its folder with --pyodide"
        raise ConfigError([f"{pyodide}: {problem}: {advice}"])
    folder.mkdir(parents=True, exist_ok=True)
    for page_file in PAGE.iterdir():
        if page_file.is_file():
            (folder / page_file.name).write_bytes(page_file.read_bytes())
    if not remote:
        (folder / "pyodide").mkdir(exist_ok=True)
        for name in (*PYODIDE, LOCK):
            copyfile(Path(pyodide) / name, folder / "pyodide" / name)
    index = folder / "index.html"
    source = pyodide.rstrip("/") + "/" if remote else "./pyodide/"
    fragment = escape(url_fragment(scenario, lesson.seed, ()).removeprefix("#"))
    marked = (
        f'<html lang="en" data-engine="worker" data-pyodide="{source}" data-begin="{fragment}">'
    )
    index.write_bytes(index.read_bytes().replace(b'<html lang="en">', marked.encode()))
    (folder / "engine.zip").write_bytes(engine)
    (folder / "plans.bin").write_bytes(bytes(pack_scenario_plans(library, lesson, scenario)))
    return index


def _zip_modules(backends: Sequence[str]) -> bytes:
    """Return a zip archive of the engine, the built-in backends and the user's ``backends``."""
    environment = {**os.environ, "PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION": "python"}
    environment["PYTHONIOENCODING"] = "utf-8"
    modules = (backend for backend in backends if not backend.startswith(LIKE))
    command = [sys.executable, "-c", _IMPORTS, *modules]
    listed = subprocess.run(
        command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8"
    )
    if listed.returncode:
        if listed.stderr.strip() != "msgspec":
            raise ConfigError([listed.stderr.strip()])
        problem = "a Replica needs msgspec, which an exported page cannot load"
        advice = "Run `replication live` without --export"
        raise ConfigError([f"{' and '.join(backends)}: {problem}. {advice}"])
    packed = BytesIO()
    with ZipFile(packed, "w", ZIP_DEFLATED) as archive:
        for line in listed.stdout.splitlines():
            name, path = line.split(" ", 1)
            inside = name.replace(".", "/") + ("/__init__" if "__init__" in path else "") + ".py"
            if path.endswith(".py"):
                archive.write(path, inside)
        archive.write(models.FILE, "replication/backends/models.toml")
    return packed.getvalue()

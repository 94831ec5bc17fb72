"""Who may know whom. Read from the source, so that no import order hides it."""

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

from tests.support.paths import ROOT

PURE = (
    "leader/raft",
    "leader/primary_backup",
    "leader/sharded",
    "leader/multi_leader",
    "leaderless/dynamo",
    "replication/protocol.py",
    "replication/replica.py",
    "replication/errors.py",
    "replication/history",
    "replication/node",
    "replication/values",
    "replication/wording",
    "replication/plan",
    "replication/client/session.py",
    "replication/simulation",
    "replication/fuzz",
    "replication/analysis",
    "replication/formats",
)
# Loading a scenario and spreading seeds over processes are the shells of two pure rooms. The others
# give asyncio virtual time.
SHELLS = {
    "replication/plan/load.py",
    "replication/fuzz/pool.py",
    "replication/simulation/loop.py",
    "replication/simulation/cluster.py",
}
IMPURE_MODULES = {
    *("asyncio", "concurrent", "grpc", "multiprocessing", "os", "random", "select", "signal"),
    *("socket", "subprocess", "threading", "time", "uvloop"),
}


def modules(*places: str) -> list[Path]:
    found: list[Path] = []
    for place in places:
        path = ROOT / place
        found += [path] if path.suffix == ".py" else sorted(path.rglob("*.py"))
    return [path for path in found if "_pb2" not in path.name]


def imported(path: Path) -> Iterator[tuple[str, list[str]]]:
    """Yield (module, names) for every import in the file, wherever it stands."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield alias.name, []
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{path}: relative imports hide who knows whom"
            yield node.module or "", [alias.name for alias in node.names]


def needed(path: Path) -> Iterator[str]:
    """Yield the modules of this repository that a file imports, annotations aside."""
    tree = ast.parse(path.read_text())
    for node in ast.walk(tree):
        if isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
            node.body = []
    for node in ast.walk(tree):
        match node:
            case ast.Import(names=names):
                yield from (each.name for each in names)
            case ast.ImportFrom(module=str(module), names=names):
                inside = [f"{module}.{each.name}" for each in names]
                yield from (each if module_file(each) else module for each in inside)


def module_file(name: str) -> Path | None:
    place = ROOT / name.replace(".", "/")
    found = [each for each in (place.with_suffix(".py"), place / "__init__.py") if each.is_file()]
    return found[0] if found else None


def module_name(path: Path) -> str:
    return relative(path).removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def relative(path: Path) -> str:
    return str(path.relative_to(ROOT))


def test_the_rooms_exist() -> None:
    assert all(modules(place) for place in PURE)


@pytest.mark.parametrize("place", PURE)
def test_pure_rooms_touch_no_clock_no_chance_no_network(place: str) -> None:
    for path in modules(place):
        if relative(path) in SHELLS:
            continue
        for module, names in imported(path):
            top = module.split(".")[0]
            # A seeded generator that is handed in is not chance.
            if top == "random" and names == ["Random"]:
                continue
            assert top not in IMPURE_MODULES, f"{relative(path)} imports {module}"


@pytest.mark.parametrize(("family", "other"), [("leader", "leaderless"), ("leaderless", "leader")])
def test_families_know_the_seam_and_nothing_else(family: str, other: str) -> None:
    databases = ("engines.engine", "engines.transaction", "engines.open_transactions")
    node = ("node.messages", "node.progress")
    seam = ("protocol", "promises", "errors", *databases, "v1", *node, "values")
    allowed = tuple(f"replication.{each}" for each in seam)
    for path in modules(family):
        for module, _ in imported(path):
            assert module.split(".")[0] != other, f"{relative(path)} imports {module}"
            if module.split(".")[0] == "replication":
                assert module.startswith(allowed), f"{relative(path)} imports {module}"


def test_nobody_needs_himself() -> None:
    """Neither a module nor a room is imported by what it imports. Raises CycleError if one is."""
    graph = {
        module_name(path): {each for each in needed(path) if module_file(each)}
        for path in modules("replication", "leader", "leaderless")
    }
    assert graph["replication.runner.execute"], "imports are found"
    list(TopologicalSorter(graph).static_order())

    def room(name: str) -> str:
        return ".".join(name.split(".")[:2])

    rooms: dict[str, set[str]] = {}
    for name, uses in graph.items():
        rooms.setdefault(room(name), set()).update({room(each) for each in uses} - {room(name)})
    list(TopologicalSorter(rooms).static_order())


def test_replication_imports_no_family_by_name() -> None:
    for path in modules("replication"):
        for module, _ in imported(path):
            assert module.split(".")[0] not in ("leader", "leaderless", "tests"), relative(path)


def test_analysis_and_report_know_no_runner() -> None:
    for path in modules("replication/analysis", "replication/report", "replication/plan"):
        for module, _ in imported(path):
            room = module.split(".")[1:2]
            assert room not in (["host"], ["runner"], ["cluster"], ["cli"], ["simulation"]), (
                f"{relative(path)} imports {module}"
            )


@pytest.mark.parametrize("place", ["analysis", "plan", "report", "exchange"])
def test_a_setting_is_never_read_by_its_name(place: str) -> None:
    """What a cluster gives with its settings is what its backend promises (``Promises``)."""
    for path in modules(f"replication/{place}"):
        for node in ast.walk(ast.parse(path.read_text())):
            match node:
                case ast.Attribute(value=ast.Attribute(attr="settings"), attr=name):
                    read = name != "items"
                case ast.Subscript(value=ast.Attribute(attr="settings")):
                    read = True
                case ast.Call(
                    func=ast.Name(id="getattr"), args=[ast.Attribute(attr="settings"), name, *_]
                ):
                    read = isinstance(name, ast.Constant)
                case _:
                    read = False
            assert not read, f"{relative(path)}:{node.lineno} reads a setting"


def test_the_runner_knows_no_cluster_but_what_a_system_is() -> None:
    for path in modules("replication/runner"):
        for module, _ in imported(path):
            room = module.split(".")[1:2]
            assert room not in (["host"], ["cluster"], ["simulation"], ["api"], ["cli"]), (
                f"{relative(path)} imports {module}"
            )


def exists(name: str) -> bool:
    """Return whether ``name`` is a module of this repository, or something inside one."""
    place, rest = ROOT, name.split(".")
    while rest and (place / rest[0]).is_dir():
        place /= rest.pop(0)
    if not rest:
        return True
    module = place / f"{rest[0]}.py"
    return module.is_file() and all(each in module.read_text() for each in rest[1:])


def test_docstrings_name_modules_that_exist() -> None:
    """Full names, and the modules that a package tells its readers to begin with."""
    entry_points = (ROOT / "pyproject.toml").read_text()
    for path in modules("leader", "leaderless", "replication"):
        text = path.read_text()
        names = re.findall(r"``(replication(?:\.\w+)+)``", text)
        if path.name == "__init__.py":
            package = relative(path.parent).replace("/", ".")
            for paragraph in re.findall(r"^Begin with .*?\n\n", text, re.DOTALL | re.MULTILINE):
                names += [f"{package}.{name}" for name in re.findall(r"``(\w+)``", paragraph)]
        for name in names:
            assert exists(name) or f'"{name}"' in entry_points, f"{relative(path)} names {name}"


def test_nothing_but_the_layout_lies_at_the_top() -> None:
    known = {"protos", "replication", "leader", "leaderless", "tests", "scenarios", "docs"}
    folders = {
        path.name
        for path in ROOT.iterdir()
        if path.is_dir() and not path.name.startswith(".") and path.name != "runs"
    }
    assert folders - {"build", "dist"} <= known
    assert known <= folders


def test_what_can_be_simulated_can_run_in_a_browser() -> None:
    """Simulating a core loads protobuf and the standard library, and works without sockets."""
    code = """
import sys

refused = ("grpc", "msgspec", "multiprocessing", "numpy", "pydantic", "uvloop")

class Refuse:
    def find_spec(self, name, path=None, target=None):
        if name.split(".")[0] in refused:
            raise AssertionError(f"{name} is imported")

sys.meta_path.insert(0, Refuse())
import replication.simulation.execute, leader.raft, leaderless.dynamo
"""
    done = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr

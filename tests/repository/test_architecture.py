"""Dependency rules between packages, checked on the source so that import order cannot matter."""

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

from replication.backends.registry import load_addon
from tests.support.packages import GROUPS, PACKAGES
from tests.support.paths import FOLDERS, ROOT, files_in, project_files

PURE = (
    "leader/raft",
    "leader/primary_backup",
    "leader/sharded",
    "leader/multi_leader",
    "leaderless/dynamo",
    "leaderless/epaxos",
    "replication/protocol.py",
    "replication/replica.py",
    "replication/errors.py",
    "replication/history",
    "replication/node",
    "replication/values",
    "replication/wording",
    "replication/plan",
    "replication/running/client/recording.py",
    "replication/running/client/retries.py",
    "replication/running/client/routing.py",
    "replication/running/client/session.py",
    "replication/running/simulation",
    "replication/experiments/fuzz",
    "replication/analysis",
    "replication/checker",
    "replication/addons/service/wire",
)
# Impure modules in pure packages: the first loads scenario files, and the others run asyncio in
# virtual time.
SHELLS = {
    "replication/plan/load.py",
    "replication/running/simulation/loop.py",
    "replication/running/simulation/cluster.py",
    "replication/running/simulation/liveness.py",
    "replication/running/simulation/disk_loss.py",
}
CLIENT = ROOT / "replication/testing"  # also installed under another name, so imports are relative
IMPURE_MODULES = {
    *("asyncio", "concurrent", "grpc", "multiprocessing", "os", "random", "select", "signal"),
    *("socket", "subprocess", "threading", "time", "uvloop"),
}


@cache
def source_files(*places: str) -> list[Path]:
    found: list[Path] = []
    for place in places:
        path = ROOT / place
        found += [path] if path.suffix == ".py" else files_in(path, ".py")
    return [path for path in found if "_pb2" not in path.name]


@cache
def import_statements(path: Path) -> list[tuple[ast.Import | ast.ImportFrom, bool]]:
    """Return every import in the file, and whether it is under ``if TYPE_CHECKING``."""
    found = []
    pending: list[tuple[ast.AST, bool]] = [(ast.parse(path.read_text("utf-8")), False)]
    while pending:
        node, guarded = pending.pop()
        if isinstance(node, ast.ImportFrom) and node.level == 1 and path.parent == CLIENT:
            node.module, node.level = f"replication.testing.{node.module}", 0
        if isinstance(node, ast.Import | ast.ImportFrom):
            found.append((node, guarded))
        is_guard = isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING"
        pending += [
            (child, guarded or (is_guard and child in node.body))
            for child in ast.iter_child_nodes(node)
            if not isinstance(child, ast.expr)  # an expression contains no statements
        ]
    return found


def imports_in(path: Path) -> Iterator[tuple[str, list[str]]]:
    """Yield (module, names) for every import in the file, at any nesting level."""
    for node, _ in import_statements(path):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield alias.name, []
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{path}: relative imports hide dependencies"
            yield node.module or "", [alias.name for alias in node.names]


def dependencies(path: Path, *, type_checking: bool = False) -> Iterator[str]:
    """Yield the modules that a file imports; ``type_checking`` includes annotation-only imports."""
    for node, guarded in import_statements(path):
        if guarded and not type_checking:
            continue
        match node:
            case ast.Import(names=names):
                yield from (alias.name for alias in names)
            case ast.ImportFrom(module=str(module), names=names):
                inside = [f"{module}.{alias.name}" for alias in names]
                yield from (target if module_file(target) else module for target in inside)


@cache
def module_file(name: str) -> Path | None:
    place = ROOT / name.replace(".", "/")
    found = [file for file in (place.with_suffix(".py"), place / "__init__.py") if file.is_file()]
    return found[0] if found else None


def module_name(path: Path) -> str:
    return relative_path(path).removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def relative_path(path: Path) -> str:
    return path.relative_to(ROOT).as_posix()


def test_listed_packages_and_exemptions_exist() -> None:
    assert all(source_files(place) for place in PURE)
    assert [name for name in (*PURE, *SHELLS) if not (ROOT / name).exists()] == []


@pytest.mark.long
@pytest.mark.parametrize("place", PURE)
def test_pure_packages_use_no_clock_randomness_or_network(place: str) -> None:
    for path in source_files(place):
        if relative_path(path) in SHELLS:
            continue
        for module, names in imports_in(path):
            top = module.split(".")[0]
            # A seeded generator that is passed in is deterministic.
            if top == "random" and names == ["Random"]:
                continue
            assert top not in IMPURE_MODULES, f"{relative_path(path)} imports {module}"


@pytest.mark.parametrize(("family", "other"), [("leader", "leaderless"), ("leaderless", "leader")])
def test_protocols_import_only_the_backend_interface(family: str, other: str) -> None:
    modules = ("configuration", "transaction", "open_transactions")
    helpers = ("running.client.grpc_calls", *(f"addons.engines.{module}" for module in modules))
    databases = ("engines", *helpers)
    node = ("node.messages", "node.progress", "node.forwarded", "node.invariants", "node.settings")
    node += ("node.knobs", "node.flow_control")
    node += ("node.version_changes", "node.arrivals")
    interface = ("protocol", "promises", "errors", "compat", *databases, "v1", *node, "values")
    allowed = tuple(f"replication.{target}" for target in interface)
    for path in source_files(family):
        for module, _ in imports_in(path):
            assert module.split(".")[0] != other, f"{relative_path(path)} imports {module}"
            if module.startswith("replication."):
                assert module.startswith(allowed), f"{relative_path(path)} imports {module}"


ADDONS = (
    *("replication.addons", "replication.engines", "replication.testing"),
    *("replication.pytest_plugin", "leader.databases", "leaderless.databases"),
)
SHARED_BASICS = (
    "compat",
    "errors",
    "history",
    "promises",
    "util.garbage_collection",
    "util.nesting",
    "util.portability",
    "wording",
)


@pytest.mark.long
def test_the_core_imports_no_addon() -> None:
    for path in source_files("replication", "leader", "leaderless"):
        if not module_name(path).startswith(ADDONS):
            used = dependencies(path, type_checking=True)
            assert [name for name in used if name.startswith(ADDONS)] == [], relative_path(path)


@pytest.mark.long
@pytest.mark.needs("linux")
def test_what_the_core_loads_from_the_addons_exists() -> None:
    text = "".join(path.read_text("utf-8") for path in source_files("replication"))
    paths = re.findall(r'load_addon\("(.+?)"\)', text)
    assert paths
    assert all(map(load_addon, paths))


def test_the_checker_imports_neither_runs_nor_reports() -> None:
    allowed = tuple(f"replication.{name}" for name in ("checker", *SHARED_BASICS))
    for path in source_files("replication/checker"):
        used = filter(module_file, dependencies(path, type_checking=True))
        assert [name for name in used if not name.startswith(allowed)] == [], relative_path(path)


@pytest.mark.long
def test_a_simulation_loads_no_addon_and_no_parser_of_other_histories(tmp_path: Path) -> None:
    code = """
import sys
from replication.cli import main

main(["simulate", "leader-crash", "--set", "rate=10/s"], standalone_mode=False)
"""
    code = f"import atexit, sys; atexit.register(lambda: print(*sys.modules)){code}"
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=tmp_path, capture_output=True, text=True
    )
    loaded = done.stdout.splitlines()[-1].split()
    assert "replication.report.storage.results_db" in loaded, done.stderr
    assert [
        name for name in loaded if name.startswith((*ADDONS, "replication.checker.formats"))
    ] == []


@pytest.mark.long
def test_there_are_no_import_cycles() -> None:
    """Neither between modules, even through annotations, nor between packages.

    A cycle raises CycleError.
    """

    def import_graph(*, type_checking: bool) -> dict[str, set[str]]:
        return {
            module_name(path): {
                *filter(module_file, dependencies(path, type_checking=type_checking))
            }
            for path in source_files("replication", "leader", "leaderless")
        }

    graph = import_graph(type_checking=True)
    assert "replication.backends.models" in graph["replication.protocol"], "annotations count"
    list(TopologicalSorter(graph).static_order())

    def package(name: str) -> str:
        is_grouped = name.startswith(tuple(f"{group}.".replace("/", ".") for group in GROUPS))
        return ".".join(name.split(".")[: 3 if is_grouped else 2])

    graph = import_graph(type_checking=False)
    del graph["replication.addons.engines.template"]  # a user's file: it imports the public names
    packages: dict[str, set[str]] = {}
    for name, uses in graph.items():
        packages.setdefault(package(name), set()).update(
            {package(target) for target in uses} - {package(name)}
        )
    list(TopologicalSorter(packages).static_order())


@pytest.mark.long
@pytest.mark.parametrize("place", ["analysis", "experiments", "lab", "plan", "report", "running"])
def test_the_entries_of_a_folder_form_no_cycle(place: str) -> None:
    """A subfolder counts as one entry. A cycle raises CycleError."""
    uses: dict[tuple[str, ...], set[tuple[str, ...]]] = {}
    for path in source_files(f"replication/{place}"):
        own = path.relative_to(ROOT).parts
        for target in set(map(module_file, dependencies(path))) - {None, path}:
            other = target.relative_to(ROOT).parts
            depth = 1
            while own[:depth] == other[:depth]:
                depth += 1
            uses.setdefault(own[:depth], set()).add(other[:depth])
    list(TopologicalSorter(uses).static_order())


def listed_package(path: Path) -> str | None:
    """Return the innermost folder of ``PACKAGES`` that contains a file."""
    folders = (relative_path(folder) for folder in path.parents if folder.is_relative_to(ROOT))
    return next((folder for folder in folders if folder in PACKAGES), None)


def test_the_manual_lists_every_package() -> None:
    groups = (*GROUPS, "replication/experiments/built_in")
    patterns = ("leader*", "leader*/databases", "replication/*", *(f"{each}/*" for each in groups))
    found = {relative_path(p.parent) for each in patterns for p in ROOT.glob(f"{each}/__init__.py")}
    assert found - {*GROUPS, "replication/v1"} == set(PACKAGES)
    assert len([*ROOT.glob("replication/*/__init__.py")]) <= 18


@pytest.mark.long
def test_a_package_imports_only_those_that_the_manual_lists_after_it() -> None:
    order = [*PACKAGES]
    wrong = set()
    for path in source_files("replication", "leader", "leaderless"):
        # The template is a user's file, which imports the public names.
        if relative_path(path) == "replication/addons/engines/template.py":
            continue
        for target in filter(None, map(module_file, dependencies(path))):
            user, used = listed_package(path), listed_package(target)
            if user and used and order.index(used) < order.index(user):
                wrong.add((user, used))
    assert wrong == set()


def test_each_report_package_imports_only_those_below_it() -> None:
    names = ("outputs", "storage", "pages", "notes", "sections", "labels", "charts", "documents")
    layers = [f"replication.report.{name}" for name in names]
    for index, layer in enumerate(layers[1:], 1):
        paths = source_files(layer.replace(".", "/"))
        assert paths, layer
        for path in paths:
            used = dependencies(path, type_checking=True)
            above = [name for name in used if name.startswith(tuple(layers[:index]))]
            assert above == [], relative_path(path)


def test_replication_imports_no_family_by_name() -> None:
    for path in source_files("replication"):
        for module, _ in imports_in(path):
            assert module.split(".")[0] not in ("leader", "leaderless", "tests"), relative_path(
                path
            )


CLUSTERS = tuple(f"replication.running.{name}" for name in ("host", "cluster", "simulation"))
RUNTIME = (*CLUSTERS, "replication.running.runner")


def test_analysis_report_and_plan_do_not_import_the_runtime() -> None:
    for path in source_files("replication/analysis", "replication/report", "replication/plan"):
        for module, _ in imports_in(path):
            assert not module.startswith(("replication.cli", *RUNTIME)), (
                f"{relative_path(path)} imports {module}"
            )


@pytest.mark.parametrize("place", ["analysis", "plan", "report", "checker"])
def test_a_setting_is_never_read_by_its_name(place: str) -> None:
    """A cluster's behaviour is read from its guarantees (``Promises``), never from its settings."""
    for path in source_files(f"replication/{place}"):
        if ".settings" not in (text := path.read_text("utf-8")):
            continue
        for node in ast.walk(ast.parse(text)):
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
            assert not read, f"{relative_path(path)}:{node.lineno} reads a setting"


def test_runner_imports_no_concrete_cluster() -> None:
    for path in source_files("replication/running/runner"):
        for module, _ in imports_in(path):
            assert not module.startswith(("replication.api", "replication.cli", *CLUSTERS)), (
                f"{relative_path(path)} imports {module}"
            )


def name_exists(name: str) -> bool:
    """Return whether ``name`` is a module of this repository, or something inside one."""
    place, rest = ROOT, name.split(".")
    while rest and (place / rest[0]).is_dir():
        place /= rest.pop(0)
    if not rest:
        return True
    module = place / f"{rest[0]}.py"
    return module.is_file() and all(part in module.read_text("utf-8") for part in rest[1:])


def test_docstrings_name_modules_that_exist() -> None:
    """Covers dotted names, and the modules in a package's "Begin with" paragraph."""
    entry_points = (ROOT / "pyproject.toml").read_text("utf-8")
    for path in source_files("leader", "leaderless", "replication"):
        text = path.read_text("utf-8")
        names = re.findall(r"``(replication(?:\.\w+)+)``", text)
        if path.name == "__init__.py":
            package = relative_path(path.parent).replace("/", ".")
            for paragraph in re.findall(r"^Begin with .*?\n\n", text, re.DOTALL | re.MULTILINE):
                names += [f"{package}.{name}" for name in re.findall(r"``(\w+)``", paragraph)]
        for name in names:
            assert name_exists(name) or f'"{name}"' in entry_points, (
                f"{relative_path(path)} names {name}"
            )


# Everything else in these packages must also work on Windows and macOS.
NEEDS_LINUX = (
    *(f"replication/{name}" for name in ("running/cluster", "running/host", "engines")),
    *(f"replication/addons/{name}" for name in ("engines", "hosts", "maelstrom", "record")),
    *("replication/addons/service", "replication/testing", "replication/addons/live/real.py"),
    *("replication/addons/live/real_side.py", "replication/lab/student_code/confinement.py"),
    *("replication/experiments/batch/drivers.py", "replication/experiments/batch/measure.py"),
)
POSIX_MODULES = {"fcntl", "grp", "pty", "pwd", "resource", "select", "termios", "tty", "uvloop"}
# The members that behave the same everywhere. Check Python's documentation before adding one.
PORTABLE_MEMBERS = {
    "os": {
        *("O_CREAT", "O_RDWR", "O_WRONLY", "PathLike", "SEEK_END", "_exit", "close", "cpu_count"),
        *("devnull", "dup", "dup2", "environ", "fsdecode", "fsencode", "fspath", "fstat", "getcwd"),
        *("getpid", "listdir", "open", "path", "pathsep", "scandir", "sep", "walk", "defpath"),
    },
    "signal": {
        *("SIGINT", "SIGTERM", "SIG_DFL", "SIG_IGN", "Signals", "getsignal", "signal"),
        "default_int_handler",
    },
    "ctypes": set(),
}
POSIX_METHODS = {"add_signal_handler", "add_reader", "symlink_to", "start_unix_server", "AF_UNIX"}


def portable_files() -> list[Path]:
    exempt = {*source_files(*NEEDS_LINUX), ROOT / "replication/util/portability.py"}
    return [path for path in source_files("replication", *PURE) if path not in exempt]


def unportable_use(node: ast.AST) -> str | None:
    """Return what makes a syntax node fail or behave differently on Windows or macOS, if any."""
    match node:
        case ast.Import(names=names):
            return next((alias.name for alias in names if alias.name in POSIX_MODULES), None)
        case ast.ImportFrom(module=str(module)) if module in POSIX_MODULES:
            return module
        case ast.ImportFrom(module=str(module), names=names) if module in PORTABLE_MEMBERS:
            return min({alias.name for alias in names} - PORTABLE_MEMBERS[module], default=None)
        case ast.Attribute(value=ast.Name(id=module), attr=name) if module in PORTABLE_MEMBERS:
            return None if name in PORTABLE_MEMBERS[module] else f"{module}.{name}"
        case ast.Attribute(attr=name) if name in POSIX_METHODS:
            return name
        case ast.Call(func=ast.Attribute(attr=name) | ast.Name(id=name), args=arguments):
            options = {keyword.arg for keyword in node.keywords}
            if "encoding" not in options and is_text_io(node, name, arguments, options):
                return f"{name} without an encoding"
    return None


def is_text_io(call: ast.Call, name: str, arguments: list[ast.expr], options: set) -> bool:
    is_method = isinstance(call.func, ast.Attribute)
    if name != "open":
        on_path = {"read_text": not arguments, "write_text": len(arguments) == 1}
        return (is_method and on_path.get(name, False)) or (name == "run" and "text" in options)
    match arguments if is_method else arguments[1:]:
        case [ast.Constant(value=str(mode)), *_]:
            return set(mode) <= set("rwax+t")
        case []:
            return not options & {"mode", "fileobj"}
    return False


@pytest.mark.parametrize(
    "code",
    [
        "import fcntl",
        "from os import geteuid",
        "os.posix_fallocate(1, 0, 1)",
        "signal.SIGKILL",
        "loop.add_signal_handler(2, stop)",
        "path.read_text()",
        "path.write_text(text)",
        "path.open('w')",
        "open(path)",
        "subprocess.run(command, text=True)",
    ],
)
def test_unportable_code_is_recognized(code: str) -> None:
    assert any(map(unportable_use, ast.walk(ast.parse(code))))


@pytest.mark.long
def test_portable_packages_leave_platform_differences_to_one_module() -> None:
    """Use ``util.portability``, and name the encoding: Windows defaults to a code page."""
    words = [*POSIX_MODULES, *PORTABLE_MEMBERS, *POSIX_METHODS, "open", "read_text", "write_text"]
    candidate = re.compile(rf"\b({'|'.join(words)})(\.\w|\(| import|\n)|text=True|AF_UNIX")
    found = [
        f"{relative_path(path)}:{node.lineno}: {use}"
        for path in set(portable_files())
        if candidate.search(text := path.read_text("utf-8"))
        for node in ast.walk(ast.parse(text))
        if (use := unportable_use(node))
    ]
    assert found == []


@pytest.mark.long
def test_portable_packages_and_backends_can_be_imported_without_linux() -> None:
    """A module that needs Linux as soon as it loads must be imported inside a function."""

    def on_import(node: ast.AST) -> Iterator[ast.AST]:
        yield node
        if isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
            return
        for child in ast.iter_child_nodes(node):
            if not isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef):
                yield from on_import(child)

    from replication.cli import LINUX_COMMANDS
    from replication.cli.commands import COMMANDS

    refused = {
        ROOT / f"replication/{COMMANDS[name].module.replace('.', '/')}.py"
        for name in LINUX_COMMANDS
    }
    linux_files = set(source_files(*NEEDS_LINUX))
    importers = dict.fromkeys({*portable_files(), *source_files("leader", "leaderless")} - refused)
    pending = list(importers)
    while pending:
        path = pending.pop()
        if not linux_files.isdisjoint([path, *map(module_file, dependencies(path))]):
            for node in on_import(ast.parse(path.read_text("utf-8"))):
                if path in linux_files and (use := unportable_use(node)):
                    pytest.fail(f"{importers[path]} imports {path}, which needs {use}")
                names = [alias.name for alias in getattr(node, "names", ())]
                if isinstance(node, ast.ImportFrom):
                    module = f"replication.testing.{node.module}" if node.level else node.module
                    names = [module, *(f"{module}.{name}" for name in names)]
                for target in linux_files.intersection(map(module_file, names)) - importers.keys():
                    importers[target] = path
                    pending.append(target)
    assert ROOT / "replication/addons/engines/engine.py" in importers, "imports are followed"


@pytest.mark.long
def test_no_pattern_repeats_a_group_possessively() -> None:
    """Debian 12's Python 3.11.2 matches those wrongly. Put the repetition in an atomic group."""
    for path in source_files("replication", "leader", "leaderless"):
        assert not re.search(r"(?<!\\)\)[*+?]\+", path.read_text("utf-8")), relative_path(path)


def test_file_names_are_valid_on_windows_and_macos() -> None:
    files = [path.relative_to(ROOT) for path in project_files()]
    names = {f"/{path.as_posix()}" for file in files for path in (file, *file.parents[:-1])}
    invalid = re.compile(r'[<>:"|?*\\]|[. ]$|/(aux|con|nul|prn|com\d|lpt\d)(\.|$)', re.IGNORECASE)
    assert list(filter(invalid.search, names)) == []
    assert len({name.lower() for name in names}) == len(names), "names differ only in case"


def test_top_level_has_only_the_known_folders() -> None:
    paths = [path.relative_to(ROOT).parts for path in project_files()]
    assert {parts[0] for parts in paths if parts[1:]} == {*FOLDERS, ".ci", ".github"}


@pytest.mark.long
def test_simulation_imports_nothing_that_a_browser_lacks() -> None:
    """Simulating a core loads protobuf and the standard library, and works without sockets."""
    code = """
import sys

refused = ("grpc", "msgspec", "multiprocessing", "numpy", "pydantic", "uvloop")

class Refuse:
    def find_spec(self, name, path=None, target=None):
        if name.split(".")[0] in refused:
            raise AssertionError(f"{name} is imported")

sys.meta_path.insert(0, Refuse())
import replication.running.simulation.execute, leader.raft, leaderless.dynamo, leaderless.epaxos
"""
    done = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr

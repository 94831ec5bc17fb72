"""Finds the files that a user's Python module or program consists of, without running it."""

import ast
import os
import re
import sys
from collections.abc import Iterator, Sequence
from importlib.machinery import PathFinder
from importlib.util import find_spec, resolve_name
from pathlib import Path
from sysconfig import get_path

PROJECT_PACKAGES = ("replication", "leader", "leaderless")
_STANDARD_LIBRARY = get_path("stdlib")
# A script may also name its output, which is no input and has none of these suffixes.
_CODE_SUFFIXES = (
    *(".py", ".js", ".mjs", ".cjs", ".ts", ".rb", ".pl", ".php", ".lua"),
    *(".sh", ".clj", ".exs", ".go", ".jar"),
)


def module_files(module: str) -> dict[str, Path]:
    """Return the files of a module and of the user's modules that it imports, by relative path.

    Imports are followed wherever they appear in a file, but not into this project, the standard
    library or other installed packages. All files of the module's own package are included, since
    it may load them by a computed name.
    """
    package = module.partition(".")[0]
    files = _imported_files([module], (), package)
    # A namespace package may list one folder many times.
    for folder in dict.fromkeys(_locate(package, ())[1]):
        for path in sorted(Path(folder).rglob("*.py")):
            if not _is_library(relative := path.relative_to(folder)):
                files[f"{package}/{relative.as_posix()}"] = path
    return files


def program_files(program: Path) -> list[Path]:
    """Return a program and, if it is a script, the user's code that it imports or names."""
    files = [program.resolve()]
    for path in files:
        with path.open("rb") as file:
            first_line = file.readline(256)
        is_script = first_line.startswith(b"#!")
        if path.suffix == ".py" or (is_script and b"python" in first_line):
            found = [*_imported_files([*_imports(path, "")], [str(path.parent)], "").values()]
        elif is_script or (path.suffix in _CODE_SUFFIXES and path.suffix != ".jar"):
            found = [*_named_files(path)]
        else:
            found = []
        files += [file for file in dict.fromkeys(map(Path.resolve, found)) if file not in files]
    return files


def _imported_files(modules: list[str], folders: Sequence[str], own: str) -> dict[str, Path]:
    """Return the files that importing ``modules`` may run, with ``folders`` first on the path.

    The package ``own`` counts as the user's even if it is installed.
    """
    files: dict[str, Path] = {}
    seen: set[str] = set()
    for module in modules:
        parts = module.split(".")
        if module in seen or parts[0] in (*PROJECT_PACKAGES, ""):
            continue
        seen.add(module)
        modules.append(".".join(parts[:-1]))
        path, subfolders = _locate(module, folders)
        if path and (parts[0] == own or not _is_library(path)):
            package = parts if subfolders else parts[:-1]
            files["/".join([*package, path.name])] = path
            modules += _imports(path, ".".join(package))
    return files


def _locate(module: str, folders: Sequence[str]) -> tuple[Path | None, Sequence[str]]:
    """Return a module's file, and the folders of its submodules. Nothing is imported."""
    package, _, name = module.rpartition(".")
    spec = PathFinder.find_spec(name, _locate(package, folders)[1] if package else folders)
    if spec is None and not package:
        # ``find_spec`` refuses a module that was created without an import.
        loaded = sys.modules.get(name)
        spec = find_spec(name) if loaded is None else getattr(loaded, "__spec__", None)
    if spec is None:
        return None, ()
    path = Path(spec.origin) if spec.origin and os.path.isfile(spec.origin) else None
    return path, [*(spec.submodule_search_locations or ())]


def _is_library(path: Path) -> bool:
    is_installed = not {"site-packages", "dist-packages"}.isdisjoint(path.parts)
    return is_installed or path.is_relative_to(_STANDARD_LIBRARY)


def _imports(path: Path, package: str) -> Iterator[str]:
    """Yield the absolute names that a file of ``package`` imports; some may not be modules."""
    try:
        tree = ast.parse(path.read_bytes())
    except (SyntaxError, ValueError):  # an extension module, or an error that importing reports
        return
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            try:
                module = resolve_name("." * node.level + (node.module or ""), package)
            except ImportError:
                continue
            yield from (f"{module}.{alias.name}" for alias in node.names)


def _named_files(script: Path) -> Iterator[Path]:
    """Yield the programs and code that a script names, relative to its folder or the current one.

    This covers a wrapper, such as ``exec java -jar "$(dirname "$0")/node.jar"``, and imports
    without a suffix, such as ``require("./store")``.
    """
    text = re.sub(r"\A#!.*", "", script.read_text(encoding="utf-8", errors="replace"))
    for word in dict.fromkeys(re.findall(r"[\w./-]+", text)):
        relative = re.sub(r"^\w*/", "", word)  # the rest of "$HERE/node.py"
        for base in (script.parent / word, script.parent / relative, Path(word)):
            yield from filter(_is_code, (base, Path(f"{base}{script.suffix}")))


def _is_code(path: Path) -> bool:
    """Return whether ``path`` is a readable file that is a program or has the suffix of code."""
    if path.suffix not in ("", *_CODE_SUFFIXES) or not os.path.isfile(path):
        return False
    try:
        with path.open("rb") as file:
            return bool(path.suffix) or file.read(4).startswith((b"#!", b"\x7fELF"))
    except OSError:
        return False

"""Hashes of source code, to tell whether two processes or two runs have the same version."""

import ast
import os
from collections.abc import Iterable
from functools import cache
from hashlib import sha256
from importlib.util import find_spec
from pathlib import Path

PROJECT_PACKAGES = ("replication", "leader", "leaderless")
HASH_SEED = "PYTHONHASHSEED"  # compared if set here: set iteration order in a core depends on it


def code_digests(backends: Iterable[str]) -> dict[str, str]:
    """Return a source code hash for each package of this project and of ``backends``, by name.

    Each backend is given as ``package.module:attribute``.
    """
    names = [path.partition(":")[0].partition(".")[0] for path in backends]
    names = [name for name in names if name not in ("like", "attach", "node")]
    order = [HASH_SEED] if HASH_SEED in os.environ else []
    return {name: code_digest(name) for name in (*PROJECT_PACKAGES, *names, *order)}


@cache
def code_digest(name: str) -> str:
    if name == HASH_SEED:
        return str(hash(name))
    spec = find_spec(name)
    if spec is None:
        return ""
    digest = sha256()
    for place in dict.fromkeys(map(Path, spec.submodule_search_locations or ())):
        for path in sorted([*place.rglob("*.py"), *place.glob("*.toml")]):
            digest.update(f"{path.relative_to(place).as_posix()}\n".encode())
            digest.update(path.read_bytes())
    if spec.submodule_search_locations is None and spec.origin is not None:
        for path in _module_and_local_imports(Path(spec.origin)):
            digest.update(path.read_bytes())
    return digest.hexdigest()


def _module_and_local_imports(module: Path) -> list[Path]:
    """Return a single-file module and the modules in its folder that it imports, transitively."""
    files = [module]
    for path in files:
        for part in ast.walk(ast.parse(path.read_bytes())):
            names = [alias.name for alias in part.names] if isinstance(part, ast.Import) else []
            names += [part.module or ""] if isinstance(part, ast.ImportFrom) else []
            neighbours = [module.with_name(f"{name}.py") for name in names]
            files += [file for file in neighbours if file not in files and file.is_file()]
    return files

"""Hashes of source code, to tell whether two processes or two runs have the same version."""

import os
from collections.abc import Collection, Iterable, Mapping
from functools import cache
from hashlib import sha256
from importlib.util import find_spec
from pathlib import Path

from replication.backends.registry import (
    ATTACH,
    LIKE,
    PROGRAM,
    backend_path,
    load_addon,
    load_backend,
)
from replication.experiments.batch.source_files import PROJECT_PACKAGES, module_files, program_files
from replication.version import VERSION, installed_commit

VERSION_INPUT = "the version of replication"
HASH_SEED = "PYTHONHASHSEED"  # compared if set here: set iteration order in a core depends on it


def digest_with_software(inputs: Mapping[str, object], backends: Collection[str]) -> dict[str, str]:
    """Return a hash of each of ``inputs``, and of the software that runs, by their descriptions."""
    # Modified files are among the other inputs, under their own names.
    values = {VERSION_INPUT: [VERSION, installed_commit().partition("-")[0]], **inputs}
    for name, digest in code_digests(()).items():
        values[f"the package {name}" if name in PROJECT_PACKAGES else name] = [digest]
    for backend in map(load_backend, backends):
        if backend.engine is not None and backend.engine.site is None:
            find_version = load_addon("engines.install.packages:find_version")
            version = find_version(backend.name, backend.engine.package)
            values[f"the version of {backend.title}"] = [version]
    digests = {name: digest_of(repr(value).encode()) for name, value in values.items()}
    return digests | backend_digests(backends)


def changed_inputs(before: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
    """Return the descriptions of the inputs that differ; only the version, if that does."""
    changed = [name for name in {**before, **now} if before.get(name) != now.get(name)]
    return [VERSION_INPUT] if VERSION_INPUT in changed else changed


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
        tables = [*place.glob("*.toml"), *place.glob("backends/*.toml")]
        for path in sorted([*place.rglob("*.py"), *tables]):
            digest.update(f"{path.relative_to(place).as_posix()}\n".encode())
            digest.update(path.read_bytes())
    if spec.submodule_search_locations is None and spec.origin is not None:
        for path in module_files(name).values():
            digest.update(path.read_bytes())
    return digest.hexdigest()


def backend_digests(backends: Iterable[str]) -> dict[str, str]:
    """Return a hash of each file of the user's that defines one of ``backends``, by its path.

    These are Python modules, external programs and the cluster files of attached clusters.
    """
    files: dict[str, Path] = {}
    for path in backends:
        files |= _backend_files(path)
    return {name: digest_of(file.read_bytes()) for name, file in files.items()}


def digest_of(data: bytes) -> str:
    return sha256(data).hexdigest()[:16]


def _backend_files(path: str) -> dict[str, Path]:
    if path.startswith(LIKE) or path.partition(".")[0] in PROJECT_PACKAGES:
        return {}
    if path.startswith(PROGRAM):
        program = Path(load_backend(path).program)
        return {os.path.relpath(file, program.parent): file for file in program_files(program)}
    if path.startswith(ATTACH):
        site_file, adapter = path.removeprefix(ATTACH), load_backend(path).engine
        assert adapter is not None, "only a database can be attached"
        return {site_file: Path(site_file), **_backend_files(backend_path(adapter.site.engine))}
    return module_files(path.partition(":")[0])

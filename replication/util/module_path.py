"""Makes a child interpreter search for modules in the same folders and order as its parent.

``python -m`` and ``python -c`` search the working directory first, so an unrelated ``leader.py`` or
``queue.py`` there would be executed. ``PYTHONPATH`` alone cannot fix that: its folders precede the
standard library, and it would reach other programs, such as Patroni. So it has only the beginning
of the parent's path. The child gets the rest when it imports this package, and then restores the
user's variables.
"""

import os
import sys
import threading
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager

_PARENT = "REPLICATION_PARENT_PATH"  # JSON: the parent's path, and the user's variables
_CHANGED_VARIABLES = ("PYTHONPATH", "PYTHONSAFEPATH")
# NumPy's linear algebra, which we don't use, would start a thread with 40 MB for every core.
SINGLE_THREADED_LIBRARIES = {"OPENBLAS_NUM_THREADS": "1", "MKL_NUM_THREADS": "1"}
_INTERPRETER_VARIABLES = "HOME", "LANG", "LD_LIBRARY_PATH", "TMPDIR"
_PACKAGE_ROOT = os.path.abspath(os.path.join(__file__, "../../.."))
_environment_lock = threading.RLock()


def child_environment() -> dict[str, str]:
    """Return the environment for a child of this interpreter that runs a module of this package.

    The child searches all of ``sys.path``, since a user's backend may be anywhere on it.
    """
    import json

    folders = [*dict.fromkeys(map(os.path.abspath, sys.path))]
    standard_library = os.path.dirname(os.path.abspath(threading.__file__))
    needed = [root for root in (standard_library, _PACKAGE_ROOT) if root in folders]
    needed_count = 1 + max(map(folders.index, needed), default=len(folders))
    with _environment_lock:
        environment = dict(os.environ)
    original = {name: environment.get(name) for name in _CHANGED_VARIABLES}
    environment[_PARENT] = json.dumps([folders, original])
    environment["PYTHONPATH"] = os.pathsep.join(folders[:needed_count])
    environment["PYTHONSAFEPATH"] = "1"
    return environment | SINGLE_THREADED_LIBRARIES


@contextmanager
def inherited_by_children() -> Iterator[None]:
    """Give ``child_environment`` to the processes that ``multiprocessing`` starts in the block."""
    with _environment_lock:
        environment = child_environment()
        names = _PARENT, *_CHANGED_VARIABLES, *SINGLE_THREADED_LIBRARIES
        before = {name: os.environ.get(name) for name in names}
        _set_variables({name: environment[name] for name in before})
        try:
            yield
        finally:
            _set_variables(before)


@contextmanager
def hidden_from_children(kept: Collection[str]) -> Iterator[None]:
    """Like ``inherited_by_children``, but pass on only ``kept`` and what Python needs to start."""
    with inherited_by_children():
        needed = {_PARENT, *SINGLE_THREADED_LIBRARIES, *_INTERPRETER_VARIABLES, *kept}
        hidden = {
            name: value
            for name, value in os.environ.items()
            if name not in needed and not name.startswith(("PYTHON", "LC_"))
        }
        _set_variables(dict.fromkeys(hidden))
        try:
            yield
        finally:
            _set_variables(hidden)


def adopt_parent_path() -> None:
    """Complete ``sys.path`` and restore the user's variables, if this is such a child."""
    if parent := os.environ.pop(_PARENT, ""):
        import json

        sys.path[:], original = json.loads(parent)
        _set_variables(original)


def search_working_directory_last() -> None:
    """Undo the order of ``python -m``, unless this package is in the working directory."""
    folder = os.getcwd()
    if not sys.flags.safe_path and sys.path[0] == folder != _PACKAGE_ROOT:
        sys.path.append(sys.path.pop(0))


def _set_variables(variables: Mapping[str, str | None]) -> None:
    for name, value in variables.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value

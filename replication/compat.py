"""Aliases for the names of earlier releases. ``docs/python.md`` lists the current names.

An alias is the same object as its target, and is resolved on first use.
"""

import sys
from collections.abc import Callable
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, Final

# Old module -> current module.
MODULES: Final = {
    "replication.admission": "replication.node.admission",
    "replication.advice": "replication.decide",
    "replication.amounts": "replication.wording.amounts",
    "replication.clock": "replication.node.clock",
    "replication.counters_and_sets": "replication.values.counters_and_sets",
    "replication.events": "replication.node.events",
    "replication.exchange": "replication.formats",
    "replication.extras": "replication.backends.packages",
    "replication.gate": "replication.node.link_faults",
    "replication.history_files": "replication.history.files",
    "replication.legs": "replication.history.delays",
    "replication.models": "replication.backends.models",
    "replication.operations": "replication.node.messages",
    "replication.phrases": "replication.wording.phrases",
    "replication.programs": "replication.maelstrom",
    "replication.swarm": "replication.fuzz",
    "replication.sweeps": "replication.batch.sweeps",
    "replication.versions": "replication.values.versions",
    "replication.workers": "replication.batch.workers",
}

# Module -> old name in it -> "current module:current name".
NAMES: Final = {
    "replication.protocol": {
        "backend_path": "replication.backends.registry:backend_path",
        "installed_backends": "replication.backends.registry:installed_backends",
        "load_backend": "replication.backends.registry:load_backend",
    },
}


def old_names(module: str) -> Callable[[str], Any]:
    """Return a module-level ``__getattr__`` that resolves the module's entries in ``NAMES``."""

    def resolve(name: str) -> Any:
        if name not in NAMES[module]:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        target, _, attribute = NAMES[module][name].partition(":")
        return getattr(import_module(target), attribute)

    return resolve


class _ModuleAliases(MetaPathFinder, Loader):
    """Import hook for ``MODULES``."""

    def find_spec(self, fullname: str, path: Any, target: Any = None) -> ModuleSpec | None:
        return ModuleSpec(fullname, self) if fullname in MODULES else None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(MODULES[module.__name__])


def install() -> None:
    """Make the old module names importable."""
    # First, because in an updated checkout a leftover ``__pycache__`` directory would make an old
    # package importable as an empty namespace package.
    sys.meta_path.insert(0, _ModuleAliases())

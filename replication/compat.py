"""Aliases for the names of earlier releases. ``docs/python.md`` lists the current names.

An alias is the same object as its target, and is resolved on first use.
"""

import sys
from collections.abc import Callable
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from inspect import getattr_static, isroutine
from types import ModuleType
from typing import Any, Final, TypeVar

C = TypeVar("C", bound=type)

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

# "module:Class" -> old member name -> current name. The class needs ``@with_old_members``.
MEMBERS: Final = {
    "replication.lab.scripted:StepResult": {"story": "description"},
    "replication.lab.scripted:ScriptedNode": {
        "answered": "has_succeeded",
        "begin": "reset",
        "played": "applied_steps",
        "tell": "run_sequences",
        "told": "deliver",
        "wake": "advance_time",
    },
    "replication.replica:Replica": {"homes": "preference_list", "ring": "on_timer"},
}


def old_names(module: str) -> Callable[[str], Any]:
    """Return a module-level ``__getattr__`` that resolves the module's entries in ``NAMES``."""

    def resolve(name: str) -> Any:
        if name not in NAMES[module]:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        target, _, attribute = NAMES[module][name].partition(":")
        return getattr(import_module(target), attribute)

    return resolve


def with_old_members(cls: C) -> C:
    """Class decorator that installs the aliases listed for the class in ``MEMBERS``.

    A subclass may override a member under either name. The override is then visible under both, so
    calls and ``super()`` work with either. Apply this decorator last, above ``@dataclass``.
    """
    renames = MEMBERS[f"{cls.__module__}:{cls.__qualname__}"]
    for old, new in renames.items():
        member = getattr_static(cls, new, None)
        setattr(cls, old, member if _is_method(member) else _AttributeAlias(new))
    own_hook = vars(cls).get("__init_subclass__")

    def init_subclass(subclass: type, /, **options: Any) -> None:
        if own_hook is None:
            super(cls, subclass).__init_subclass__(**options)  # type: ignore[arg-type]
        else:
            own_hook.__func__(subclass, **options)
        for old, new in renames.items():
            _mirror_override(subclass, old, new)

    cls.__init_subclass__ = classmethod(init_subclass)  # type: ignore[assignment]
    return cls


def find_override(instance: object, name: str) -> Any:
    """Return the bound method that overrides hook ``name``, whichever name the class uses for it.

    Unlike ``getattr``, this ignores an unrelated member of an old subclass that happens to have the
    current name. If a class defines both names, the old one is the override.
    """
    cls = type(instance)
    for base in cls.__mro__:
        for old, new in MEMBERS.get(f"{base.__module__}:{base.__qualname__}", {}).items():
            if new == name:
                return getattr_static(cls, old).__get__(instance, cls)
    return getattr(instance, name)


def _mirror_override(subclass: type, old: str, new: str) -> None:
    """Make an override that ``subclass`` or a mixin defines under one name visible under both."""
    members = next(vars(base) for base in subclass.__mro__ if {old, new} & vars(base).keys())
    if new not in members and not isinstance(members[old], _AttributeAlias):
        setattr(subclass, new, members[old])
    elif old not in members:
        setattr(subclass, old, members[new] if _is_method(members[new]) else _AttributeAlias(new))


def _is_method(member: object) -> bool:
    return isroutine(member) or isinstance(member, property)


class _AttributeAlias:
    """Descriptor that forwards reads and writes to another attribute."""

    def __init__(self, target: str) -> None:
        self._target = target

    def __get__(self, instance: object, owner: type) -> Any:
        return getattr(owner if instance is None else instance, self._target)

    def __set__(self, instance: object, value: object) -> None:
        setattr(instance, self._target, value)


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

"""Isolates the simulated nodes from each other, although they run in one process.

A protocol written as a ``Replica`` is a Python module. Its class attributes, globals and default
arguments would be shared by all simulated nodes and survive a crash, so a store that replicates
nothing would pass. Therefore each start of a node gets a fresh copy of the module.
"""

import ast
import logging
import sys
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from inspect import isfunction
from random import Random
from types import CodeType, ModuleType
from typing import Any

from replication.protocol import Backend, Core, Membership

MODULE_COPIES_MAX = 100
SharedState = dict[str, str]  # state outside the replica instance: name -> repr


@dataclass(eq=False)
class IsolatedCoreFactory:
    """Creates each node's protocol state machine from a fresh copy of the protocol's module."""

    module: ModuleType
    attribute: str  # the name of the backend in the module
    code: CodeType
    # The recent copies, each with its initial state.
    module_copies: deque[tuple[ModuleType, SharedState]] = field(
        default_factory=lambda: deque(maxlen=MODULE_COPIES_MAX)
    )

    def __call__(self, membership: Membership, settings: Any, random: Random) -> Core:
        name = self.module.__name__
        copy = ModuleType(name)
        copy.__spec__, copy.__file__ = self.module.__spec__, getattr(self.module, "__file__", None)
        sys.modules[name] = copy  # record classes resolve their types there on first use
        try:
            exec(self.code, copy.__dict__)
            self.module_copies.append((copy, _snapshot_shared_state(copy)))
            create = getattr(copy, self.attribute).create
            core: Core = create(membership, settings, random)
        finally:
            sys.modules[name] = self.module
        if "logging" in self.code.co_names:
            _remove_repeated_log_handlers()
        return core

    def modified_shared_state(self) -> list[str]:
        """Return the names of the globals, class attributes and defaults that replicas modified."""
        names = {
            name: None
            for module, before in self.module_copies
            for name, text in _snapshot_shared_state(module).items()
            if before.get(name) != text
        }
        return [*names]


def _remove_repeated_log_handlers() -> None:
    """Leave each logger one handler for a stream: every start of a node may have added another."""
    for logger in (logging.root, *logging.root.manager.loggerDict.values()):
        if not isinstance(logger, logging.Logger):
            continue
        streams = []
        for handler in [*logger.handlers]:
            if type(handler) is logging.StreamHandler:
                if handler.stream in streams:
                    logger.removeHandler(handler)
                streams.append(handler.stream)


def isolate_backend(backend: Backend, path: str) -> Backend:
    """Return a copy of ``backend`` whose simulated nodes share no module-level state.

    A backend that is not written as a ``Replica`` is returned unchanged.
    """
    replicas = sys.modules.get("replication.replica")  # loaded by every Replica
    if replicas is None or not isinstance(backend.create, replicas.Cores):
        return backend
    name, _, attribute = path.partition(":")
    module = sys.modules[name]
    get_code = getattr(getattr(module.__spec__, "loader", None), "get_code", None)
    code = None if get_code is None else get_code(name)
    if code is None or backend.create.replica.__module__ != name:
        return backend
    return replace(backend, create=IsolatedCoreFactory(module, attribute, code))


def _snapshot_shared_state(module: ModuleType) -> SharedState:
    return {name: repr(value) for name, value in _shared_variables(module)}


def _shared_variables(module: ModuleType) -> Iterator[tuple[str, object]]:
    """Yield (name, value) for the globals, class attributes and default arguments of ``module``."""
    for name, value in [*vars(module).items()]:
        if name.startswith("__") or isinstance(value, ModuleType):
            continue
        if isfunction(value):
            yield f"{name}()", (value.__defaults__, value.__kwdefaults__)
        elif not isinstance(value, type):
            yield name, value
        elif value.__module__ == module.__name__:
            for attribute, member in [*vars(value).items()]:
                if isfunction(member):
                    yield f"{name}.{attribute}()", (member.__defaults__, member.__kwdefaults__)
                elif not attribute.startswith("__") and type(member).__name__ in _DATA_TYPE_NAMES:
                    yield f"{name}.{attribute}", member


_DATA_TYPE_NAMES = (
    *("dict", "list", "set", "tuple", "deque", "defaultdict", "Counter", "OrderedDict"),
    *("int", "float", "str", "bytes", "bool", "NoneType"),
)


def find_definition_line(text: str, name: str) -> int | None:
    """Return the number of the line in the source ``text`` that defines ``name``, or None."""
    path = name.removesuffix("()").split(".")
    body: list[ast.stmt] = ast.parse(text).body
    for outer in path[:-1]:
        body = next((e.body for e in body if isinstance(e, ast.ClassDef) and e.name == outer), [])
    for statement in body:
        match statement:
            case ast.FunctionDef(name=found) if found == path[-1]:
                return statement.lineno
            case ast.Assign(targets=targets) if path[-1] in map(ast.unparse, targets):
                return statement.lineno
            case ast.AnnAssign(target=target) if path[-1] == ast.unparse(target):
                return statement.lineno
    return None

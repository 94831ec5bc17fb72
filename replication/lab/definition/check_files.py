"""Loads a lab's starter and its files of checks, which are trusted code of the course.

A bug in one of these is the lecturer's, so it is reported as a ConfigError with its line.
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from inspect import isfunction
from pathlib import Path
from traceback import extract_tb
from types import ModuleType

from replication.errors import ConfigError
from replication.lab.definition.catalogue import Lab
from replication.plan.files import read_text
from replication.protocol import Backend


def load_check_functions(path: Path) -> list[Callable[..., None]]:
    """Import a file of rules, script cases or invariants; return its public functions in order."""
    module = import_course_file(path)
    public = [value for name, value in vars(module).items() if not name.startswith("_")]
    checks: list[Callable[..., None]] = [
        each for each in public if isfunction(each) and each.__module__ == module.__name__
    ]
    if not checks:
        raise ConfigError([f"{path} has no check: a function whose name does not begin with _"])
    return checks


def import_starter(lab: Lab) -> ModuleType:
    """Import the lab's starter, which defines its messages and constants."""
    return import_course_file(lab.starter, lab.starter_text())


def starter_backend(lab: Lab) -> Backend:
    """Return the backend of the lab's starter, whose guarantees the checks enforce."""
    backend = getattr(import_starter(lab), "backend", None)
    if not isinstance(backend, Backend):
        raise ConfigError([f"{lab.starter} must end with: backend = make(YourReplica)"])
    if backend.family != lab.side:
        advice = f'set family = "{lab.side}" in its class'
        raise ConfigError([f'{lab.starter} is not of the side "{lab.side}" in lab.toml; {advice}'])
    return backend


def import_course_file(path: Path, text: str | None = None) -> ModuleType:
    """Import a file of the course, or ``text`` in its place."""
    module = ModuleType(f"{path.parent.name}/{path.stem}")
    module.__file__, sys.modules[module.__name__] = str(path), module
    source = read_text(path) if text is None else text
    try:
        exec(compile(source, path, "exec"), vars(module))
    except Exception as error:
        raise ConfigError([_describe(str(path), error)]) from None
    return module


@contextmanager
def reporting_errors(
    check: Callable[..., None], except_for: tuple[type[Exception], ...]
) -> Iterator[None]:
    """Turn an exception of ``check`` into a ConfigError, unless it is one of ``except_for``."""
    try:
        yield
    except Exception as error:
        if isinstance(error, (ConfigError, *except_for)):
            raise
        problem = describe_check_error(check, error)
        raise ConfigError([f"the course's check {check.__name__} has a bug: {problem}"]) from None


def describe_check_error(check: Callable[..., None], error: Exception) -> str:
    """Return the type and the message of an exception, and its last line in the check's file."""
    return _describe(check.__code__.co_filename, error)


def _describe(file: str, error: Exception) -> str:
    lines = [frame.lineno for frame in extract_tb(error.__traceback__) if frame.filename == file]
    text = str(error)
    if isinstance(error, SyntaxError):
        lines, text = [error.lineno], error.msg
    place = f"{file}, line {lines[-1]}" if lines else file
    return f"{place}: {type(error).__name__}: {text}".removesuffix(": ")

"""Adds a command that runs to each refusal of a model."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from replication.cli.arguments import CommandOptions
from replication.cli.options import TEXT
from replication.errors import ConfigError, UnknownName
from replication.experiments.batch.options import CONFLICTS
from replication.plan.setup_tables import split_sources
from replication.plan.validation.model_limits import NotModelled, OnlySimulated
from replication.util.portability import shell_join


@contextmanager
def offering_alternatives(options: CommandOptions) -> Iterator[None]:
    """Add the commands that run instead to a ConfigError, if a model is its cause."""
    try:
        yield
    except UnknownName:
        raise
    except OnlySimulated as error:
        simulated = replace(options, command="simulate", hosts=None, serial=False)
        advice = ["To simulate it:", f"  {_whole_command(simulated)}"]
        raise ConfigError([*error.problems, *advice]) from None
    except ConfigError as error:
        refusing = error.models if isinstance(error, NotModelled) else ()
        if lines := alternative_lines(options, refusing):
            raise ConfigError([*error.problems, *lines]) from None
        raise


def alternative_lines(options: CommandOptions, refusing: Collection[str] = ()) -> list[str]:
    """Return a label and a command for each model that refuses a run, or is among ``refusing``."""
    from replication.experiments.batch.without_models import find_alternatives
    from replication.experiments.built_in.conflicts.cases import locate_conflicts
    from replication.experiments.built_in.shared.setup import locate_setup

    if options.resume:
        return []
    names = split_sources(options.scenarios)[0]
    if len(names) > 1:
        # Each scenario may give the model other settings, so each gets its own command.
        singles = (replace(options, scenarios=[name], sections=()) for name in names)
        found = [each for one in singles if not one.is_suite for each in find_alternatives(one)]
    elif options.is_suite:
        locate = locate_conflicts if options.built_in_page == CONFLICTS else locate_setup
        found = find_alternatives(options, locate, refusing)
    else:
        found = find_alternatives(options)
    return [line for a in found for line in (f"{a.label}:", f"  {_whole_command(a.options)}")]


def _whole_command(options: CommandOptions) -> str:
    """Return ``command_line``, with the options that choose the output and the workers."""
    words = ["--out", str(options.runs)] if options.runs != Path("runs") else []
    words += ["--format", options.output] if options.output != TEXT else []
    words += ["--workers", str(options.workers)] if options.workers else []
    for flag in ("full", "brief", "quiet", "keep_runs"):
        if getattr(options, flag):
            words.append(f"--{flag.replace('_', '-')}")
    return f"{options.command_line} {shell_join(words)}".rstrip()

"""Derives commands from the ``Reproduce`` commands that runs store."""

import re
import shlex
from collections.abc import Sequence

from replication.analysis.findings import RunFindings
from replication.backends.packages import LIBRARIES
from replication.plan.load import split_variant
from replication.util.portability import shell_join

_REAL_COMMANDS = ("compare", "run")
_RUN_COMMANDS = (*_REAL_COMMANDS, "simulate")


def with_seeds(command: str, first: int, count: int) -> str:
    """Return a command with another range of seeds."""
    return f"{re.sub(r' --seeds? [0-9-]+', '', command)} --seeds {first}-{first + count - 1}"


def reproduce_commands(runs: Sequence[RunFindings]) -> list[str]:
    """Return the command that repeats all ``runs``, or else the command of each run.

    Values that differ between the runs become lists, such as ``--set w=1,2`` and ``--seeds 1-3``.
    """
    separate = list(dict.fromkeys(run.again for run in runs))
    with_faults = [run for run in runs if not run.control] or runs
    commands = [split_command(run.again) for run in with_faults]
    if len(separate) == 1 or not all(commands):
        return separate
    sources = {words[2] for words in commands}
    scenarios = sources if len(sources) == 1 else {split_variant(name)[0] for name in sources}
    if len(scenarios) > 1 or len({words[1] for words in commands}) > 1:
        return separate
    merged = [*commands[0][:2], *scenarios]
    options = [_options(words) for words in commands]
    shared = [key for key in options[0] if all(key in other for other in options)]
    # A sweep itself aims the faults of some of its runs at the nodes that another run's faults hit.
    if any(key not in shared and not key[1].endswith(".target=") for own in options for key in own):
        return separate
    for key in shared:
        option, prefix = key
        values = list(dict.fromkeys(other[key] for other in options))
        if option != "--seed" or len(values) == 1:
            merged += [option, prefix + ",".join(values)]
            continue
        seeds = sorted({run.seed for run in with_faults})
        variants = {run.name for run in with_faults}
        if len(with_faults) != len(variants) * (seeds[-1] - seeds[0] + 1):
            return separate
        merged += ["--seeds", f"{seeds[0]}-{seeds[-1]}"]
    return [shell_join([*merged, *(["--control"] if len(with_faults) < len(runs) else [])])]


def simulate_command(runs: Sequence[RunFindings]) -> str:
    """Return the command that simulates the same runs; "" if the simulator cannot run them."""
    if any(side.is_external for run in runs for side in run.sides.values()):
        return ""  # a real database
    if any(side.backend in LIBRARIES for run in runs for side in run.sides.values()):
        return ""  # a library runs its own event loop
    words = split_command(reproduce_commands(runs)[0])
    if not words or words[1] not in _REAL_COMMANDS:
        return ""
    options = zip(words[3::2], words[4::2], strict=True)
    kept = (word for option in options if option[0] != "--hosts" for word in option)
    return shell_join([words[0], "simulate", words[2], *kept])


def split_command(command: str) -> list[str]:
    """Return the words of ``replication COMMAND SCENARIO [OPTION VALUE]...``; else []."""
    try:
        words = shlex.split(command)
    except ValueError:
        return []
    is_run = len(words) >= 3 and words[0] == "replication" and words[1] in _RUN_COMMANDS
    return words if is_run and len(words) % 2 else []


def _options(words: Sequence[str]) -> dict[tuple[str, str], str]:
    """Map (option, "PATH=" of a ``--set`` or "") to its value."""
    options = {}
    for option, argument in zip(words[3::2], words[4::2], strict=True):
        path, equals, value = argument.partition("=") if option == "--set" else ("", "", argument)
        options[option, path + equals] = value
    return options

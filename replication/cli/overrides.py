"""The warning about a system on the command line that does not run."""

from collections.abc import Collection, Mapping

from replication.cli.printing import echo
from replication.promises import Family


def warn_of_unused_systems(systems: Mapping[str, str], sides: Collection[str]) -> None:
    """Print a warning for each system on the command line whose side is not among ``sides``."""
    for side, name in systems.items():
        if side not in sides:
            reason = f"the {Family(side).adjective} cluster does not run"
            echo(f"warning: {name} is not used: {reason}", err=True)

"""Warnings about settings and systems that have no effect."""

from collections.abc import Collection, Mapping, Sequence

import click

from replication.plan.scenario import Scenario, unused_setting_notes
from replication.promises import Family


def warn_of_unused_settings(scenarios: Sequence[Scenario]) -> None:
    """Print a warning for each setting that has no effect in any of the ``scenarios``.

    This happens before the runs, even with ``--quiet``, and the summary does not repeat it.
    """
    for note in unused_setting_notes(scenarios):
        click.echo(f"warning: {note.text}", err=True)


def warn_of_unused_systems(systems: Mapping[str, str], sides: Collection[str]) -> None:
    """Print a warning for each system on the command line whose side is not among ``sides``."""
    for side, name in systems.items():
        if side not in sides:
            reason = f"the {Family(side).adjective} cluster does not run"
            click.echo(f"warning: {name} is not used: {reason}", err=True)

"""Warnings about settings and systems that have no effect."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

import click

from replication.plan.scenario import Scenario, unused_setting_notes
from replication.protocol import Family


def warn_of_unused_settings(scenarios: Sequence[Scenario]) -> None:
    """Print a warning for each setting that has no effect in any of the ``scenarios``.

    This happens before the runs, even with ``--quiet``, and the summary does not repeat it.
    """
    for note in unused_setting_notes(scenarios):
        click.echo(f"warning: {note.text}", err=True)


def warn_of_unused_systems(options: Mapping[str, Any], sides: Collection[str]) -> None:
    """Print a warning for each system on the command line whose side is not among ``sides``."""
    for family in Family:
        if options[family] and family not in sides:
            unused = f"{options[family]} is not used: the {family} side does not run"
            click.echo(f"warning: {unused}", err=True)

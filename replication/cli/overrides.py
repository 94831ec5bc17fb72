"""Warnings about settings and systems that have no effect."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

import click

from replication.plan.scenario import Scenario
from replication.plan.validation.unused_settings import unused_setting_warnings, used_settings
from replication.protocol import Family


def warn_of_unused_settings(scenarios: Sequence[Scenario]) -> None:
    """Print a warning for each setting that has no effect in any of the ``scenarios``.

    ``--quiet`` does not suppress these warnings.
    """
    unused = {path: reason for scenario in scenarios for path, reason in scenario.unused.items()}
    used = used_settings(scenario.plan for scenario in scenarios) if unused else set()
    never_used = {path: reason for path, reason in unused.items() if path not in used}
    for warning in unused_setting_warnings(never_used):
        click.echo(f"warning: {warning}", err=True)


def warn_of_unused_systems(options: Mapping[str, Any], sides: Collection[str]) -> None:
    """Print a warning for each system on the command line whose side is not among ``sides``."""
    for family in Family:
        if options[family] and family not in sides:
            unused = f"{options[family]} is not used: the {family} side does not run"
            click.echo(f"warning: {unused}", err=True)

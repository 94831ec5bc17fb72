"""The option ``--open``, which shows a command's report in a browser."""

from functools import partial
from pathlib import Path

import click

from replication.cli.printing import echo

_IS_REQUESTED = "replication.open"  # key in the context's ``meta``


def _remember(context: click.Context, option: click.Parameter, requested: bool) -> None:
    context.meta[_IS_REQUESTED] = requested


open_option = click.option(
    "--open",
    is_flag=True,
    expose_value=False,
    callback=_remember,
    help="Open the report in a browser.",
)


def is_open_requested() -> bool:
    context = click.get_current_context(silent=True)
    return context is not None and bool(context.meta.get(_IS_REQUESTED))


def open_if_requested(page: Path) -> None:
    """With ``--open``, show ``page`` once the command has printed its results."""
    if is_open_requested():
        click.get_current_context().call_on_close(partial(_open, page))


def _open(page: Path) -> None:
    import webbrowser

    address = page.resolve().as_uri()
    if not page.is_file():
        echo(f"--open: {page} does not exist", err=True)
    elif not webbrowser.open(address):
        echo(f"--open: no browser could be started; the report is {address}", err=True)

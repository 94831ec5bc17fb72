"""Prints the lines of all commands, which may quote titles, names, keys and values of users.

A control character in such text could move the cursor, hide a line or set the window's title.
"""

import sys

import click

from replication.wording.printable import escape_unprintable


def escape_lines(text: str) -> str:
    """Expand the tabs in ``text``, and escape its other control characters except newlines."""
    return "\n".join(map(escape_unprintable, text.expandtabs().split("\n")))


def echo(text: str, *, err: bool = False, nl: bool = True, bold: bool = False) -> None:
    """Print ``text`` like ``click.echo``, but with its control characters escaped."""
    printable = escape_lines(text)
    click.echo(click.style(printable, bold=True) if bold else printable, err=err, nl=nl)


def echo_data(text: str, *, nl: bool = True) -> None:
    """Print a stored value or a file's contents, which are escaped only for a terminal."""
    if sys.stdout.isatty():
        echo(text, nl=nl)
    else:
        # Without ``color``, click would remove escape sequences from the data.
        click.echo(text, nl=nl, color=True)

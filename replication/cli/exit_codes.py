"""Maps errors to messages, and verdicts to exit codes."""

import codecs
import sys
import traceback
from collections.abc import Sequence
from enum import IntEnum
from io import TextIOWrapper
from typing import TYPE_CHECKING, Any, NoReturn

import click

from replication.errors import ConfigError, OperationError, ReplicationError

if TYPE_CHECKING:
    from replication.analysis.findings import Verdict


class ExitCode(IntEnum):
    """The exit status of a command."""

    MET = 0
    VIOLATED = 1
    USAGE = 2
    UNKNOWN = 3
    BROKEN = 4
    INTERRUPTED = 130


def exit_code(verdict: "Verdict", problems: Sequence[str], interrupted: bool) -> ExitCode:
    """Return the exit code of a run. A violation counts even if the run failed afterwards."""
    if interrupted:
        return ExitCode.INTERRUPTED
    if verdict == "violated":
        return ExitCode.VIOLATED
    if problems:
        return ExitCode.BROKEN
    return ExitCode.MET if verdict == "valid" else ExitCode.UNKNOWN


_PLAIN = {"✔": "+", "✘": "x", "○": "o", "…": "..."}


def _plainer(error: UnicodeError) -> tuple[str, int]:
    """Return ASCII replacements for characters that the terminal cannot encode."""
    assert isinstance(error, UnicodeEncodeError), "this handler is only used for output"
    unencodable = error.object[error.start : error.end]
    return "".join(_PLAIN.get(character, "?") for character in unencodable), error.end


def write_plainly() -> None:
    """Make standard output and error replace unencodable characters, e.g. in Latin-1."""
    codecs.register_error("replication.plainer", _plainer)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, TextIOWrapper):
            stream.reconfigure(errors="replication.plainer")


def fail(message: str, code: ExitCode) -> NoReturn:
    """Print ``message`` to standard error, and exit with ``code``."""
    for line in message.splitlines():
        click.echo(line, err=True)
    raise SystemExit(int(code))


class Edge(click.Command):
    """A command that prints known errors as one-line messages, and tracebacks only for bugs."""

    def main(self, *args: Any, **kwargs: Any) -> Any:
        """See click; Ctrl-C exits with 130 at any point."""
        try:
            return super().main(*args, **kwargs)
        except KeyboardInterrupt:
            fail("interrupted", ExitCode.INTERRUPTED)
        except Exception:
            fail(traceback.format_exc(), ExitCode.BROKEN)  # Python's own 1 would mean "violated"

    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except ConfigError as error:
            fail("\n".join(error.problems), ExitCode.USAGE)
        except OperationError as error:
            fail(f"{error.reason}: {error.message}", ExitCode.VIOLATED)
        except ReplicationError as error:
            fail(str(error), ExitCode.BROKEN)
        except OSError as error:
            if error.filename is None:
                raise
            fail(f"{error.filename}: {error.strerror}", ExitCode.BROKEN)
        except (click.Abort, KeyboardInterrupt):  # otherwise click's main exits with 1
            fail("interrupted", ExitCode.INTERRUPTED)

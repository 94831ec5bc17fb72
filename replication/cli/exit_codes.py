"""The exit codes of the commands, and the conversion of exceptions to error messages."""

import codecs
import errno
import os
import sys
import traceback
from collections.abc import Sequence
from enum import IntEnum
from io import TextIOWrapper
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import click

from replication.cli.printing import echo
from replication.errors import (
    ConfigError,
    OperationError,
    ReplicationError,
    UnknownName,
    is_disk_full,
)

if TYPE_CHECKING:
    from replication.checker.findings import Verdict

_OUTPUT = "replication.output"  # the key of --out in ``Context.meta``


class ExitCode(IntEnum):
    """The exit status of a command."""

    MET = 0
    VIOLATED = 1
    USAGE = 2
    UNKNOWN = 3
    BROKEN = 4
    INTERRUPTED = 130


def exit_code(verdict: "Verdict", problems: Sequence[str], interrupted: bool) -> ExitCode:
    """Return the exit code for a run's verdict and its execution ``problems``.

    An interruption takes precedence over a violation, and a violation over execution problems.
    """
    if interrupted:
        return ExitCode.INTERRUPTED
    if verdict == "violated":
        return ExitCode.VIOLATED
    if problems:
        return ExitCode.BROKEN
    return ExitCode.MET if verdict == "valid" else ExitCode.UNKNOWN


_ASCII_REPLACEMENTS = {"✔": "+", "✘": "x", "○": "o", "…": "...", "≥": ">"}


def _replace_unencodable(error: UnicodeError) -> tuple[str, int]:
    """Codec error handler that substitutes ASCII for characters the terminal cannot encode."""
    assert isinstance(error, UnicodeEncodeError), "this handler is only used for output"
    unencodable = error.object[error.start : error.end]
    return "".join(_ASCII_REPLACEMENTS.get(character, "?") for character in unencodable), error.end


def enable_ascii_fallback() -> None:
    """Make stdout and stderr print ASCII substitutes for characters that they cannot encode."""
    codecs.register_error("replication.plainer", _replace_unencodable)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, TextIOWrapper):
            stream.reconfigure(errors="replication.plainer")


def exit_with_error(message: str, code: ExitCode) -> NoReturn:
    """Print ``message`` to standard error, and exit with ``code``."""
    for line in message.splitlines():
        echo(line, err=True)
    raise SystemExit(int(code))


def remember_output(context: click.Context, option: click.Parameter, path: Path) -> Path:
    """The callback of an option ``--out``, which is suggested if ``path`` cannot be written."""
    context.meta[_OUTPUT] = path
    return path


def _output_advice(error: OSError, output: Path | None) -> str:
    """Return the end of the message for ``error`` if it says that ``output`` is read-only."""
    if output is None or error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS):
        return ""
    failed, output = (Path(os.path.realpath(str(path))) for path in (error.filename, output))
    if failed.is_relative_to(output) or output.is_relative_to(failed):
        return "; use --out to choose a place where you can write"
    return ""


class ErrorHandlingCommand(click.Command):
    """A command that prints known errors as one-line messages, and tracebacks only for bugs."""

    def main(self, *args: Any, **kwargs: Any) -> Any:
        """Run the command; exit with code 130 on Ctrl-C, and with code 4 on an unexpected error."""
        try:
            return super().main(*args, **kwargs)
        except KeyboardInterrupt:
            exit_with_error("interrupted", ExitCode.INTERRUPTED)
        except Exception:
            # Python's own exit code, 1, would mean "violated".
            exit_with_error(traceback.format_exc(), ExitCode.BROKEN)

    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except UnknownName as error:
            from replication.cli.suggestions import explain_unknown_name

            exit_with_error(explain_unknown_name(error), ExitCode.USAGE)
        except click.UsageError as error:
            from replication.cli.suggestions import explain_usage_error

            if message := explain_usage_error(error):
                exit_with_error(message, ExitCode.USAGE)
            raise
        except ConfigError as error:
            exit_with_error("\n".join(error.problems), ExitCode.USAGE)
        except OperationError as error:
            exit_with_error(f"{error.reason}: {error.message}", ExitCode.VIOLATED)
        except ReplicationError as error:
            exit_with_error(str(error), ExitCode.BROKEN)
        except OSError as error:
            if error.errno == errno.EMFILE:
                exit_with_error("too many open files; raise ulimit -n", ExitCode.BROKEN)
            if error.filename is None and is_disk_full(error):
                exit_with_error(f"cannot write the results: {error.strerror}", ExitCode.BROKEN)
            if error.filename is None:
                raise
            advice = _output_advice(error, ctx.meta.get(_OUTPUT))
            exit_with_error(f"{error.filename}: {error.strerror}{advice}", ExitCode.BROKEN)
        except MemoryError:
            exit_with_error("this machine has too little memory for the input", ExitCode.BROKEN)
        except (click.Abort, KeyboardInterrupt):  # otherwise click's main exits with 1
            exit_with_error("interrupted", ExitCode.INTERRUPTED)

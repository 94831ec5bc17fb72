"""The command line, with one file per group of commands.

``edge`` turns errors into one-line messages. Exit codes: 0 all expectations met, 1 violated, 2
usage, 3 unknown or inconclusive, 4 the run itself failed, 130 interrupted (after healing).
"""

import os
import sys
from difflib import get_close_matches
from importlib import import_module

import click

from replication.cli.exit_codes import Edge, ExitCode, write_plainly

# The module of each command, imported when it is called: `kv get` must not wait for plotting.
COMMANDS = {
    "compare": "compare",
    "decide": "decide",
    "live": "live",
    "run": "compare",
    "simulate": "simulate",
    "fuzz": "fuzz",
    "scenarios": "scenarios",
    "show": "scenarios",
    "new": "scenarios",
    "validate": "scenarios",
    "settings": "scenarios",
    "systems": "systems",
    "record": "record",
    "publish": "publish",
    "report": "reports",
    "runs": "reports",
    "check": "check",
    "explain": "check",
    "checks": "check",
    "export": "check",
    "up": "clusters",
    "down": "clusters",
    "status": "clusters",
    "fault": "fault",
    "kv": "kv",
    "node": "clusters",
    "lab": "lab",
}

EPILOG = """\b
First steps:
  replication compare leader-crash      both clusters, the same crash, side by side
  replication decide                    a leader or none? measured for your needs
  replication live                      both on one page, in slow motion, yours to break
  replication scenarios                 more questions to ask
  replication check operations.csv      your own database: a log of its operations, judged
  replication up raft                   a cluster to try by hand, with kv, fault and status
  replication lab                       ten labs: write your own

\b
Exit codes: 0 all expectations met, 1 violated, 2 usage, 3 unknown or inconclusive,
4 the run itself broke, 130 interrupted.
"""


class LazyGroup(Edge, click.Group):
    """Imports the module of a command when it is called."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the commands in the order in which newcomers need them."""
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        module = COMMANDS.get(cmd_name)
        if module is None:
            return None
        command = getattr(import_module(f"replication.cli.{module}"), f"{cmd_name}_command")
        assert isinstance(command, click.Command), f"{cmd_name} is not a command"
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """See click; for an unknown command, suggest a similar one."""
        suggestions = get_close_matches(args[0], COMMANDS, n=1)
        if args[0] not in COMMANDS and suggestions:
            ctx.fail(f"No such command '{args[0]}'. Did you mean '{suggestions[0]}'?")
        return super().resolve_command(ctx, args)


@click.command(
    cls=LazyGroup,
    epilog=EPILOG,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
)
@click.version_option(package_name="replication")
def main() -> None:
    """Compare leader-based and leaderless replication. Same workload, same faults, measured."""
    sys.path.append(os.getcwd())  # finds a user's own backend, like `python -m`


SIMULATING = (["simulate"], ["fuzz"], ["lab"], ["decide"])
HASH_SEED = "6640"  # the same as Dask's workers use


def run() -> None:
    """Entry point of the ``replication`` command.

    A simulation must depend only on its seed, even if a core iterates over a set. Python randomizes
    hashes per process, so commands that simulate re-execute with a fixed PYTHONHASHSEED.
    """
    if sys.argv[1:2] in SIMULATING and os.environ.get("PYTHONHASHSEED") != HASH_SEED:
        environment = {**os.environ, "PYTHONHASHSEED": HASH_SEED}
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], environment)
    write_plainly()
    main()


__all__ = ["ExitCode", "main", "run"]

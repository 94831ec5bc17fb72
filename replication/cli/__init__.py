"""The command line. ``GROUPS`` lists every command and the module that implements it.

``exit_codes`` turns errors into one-line messages. Exit codes: 0 all expectations met, 1 violated,
2 usage, 3 unknown or inconclusive, 4 the run itself failed, 130 interrupted (after healing).
"""

import os
import sys
from difflib import get_close_matches
from importlib import import_module
from typing import NamedTuple

import click
from click.shell_completion import CompletionItem

from replication.cli.exit_codes import ErrorHandlingCommand, ExitCode, enable_ascii_fallback
from replication.portability import (
    is_linux,
    require_linux,
    restart_interpreter,
    use_utf8_for_redirected_output,
)


class CommandEntry(NamedTuple):
    """An entry in the command list of ``--help``.

    The module ``replication.<module>`` defines the command as ``<name>_command``.
    """

    name: str
    module: str
    summary: str = ""  # the only source of the command's short help


# The commands by heading, in the order of ``--help`` and of the manual. A module is imported only
# when one of its commands is called: `--help` and `kv get` must not wait for the analysis code.
GROUPS = {
    "Compare systems": (
        CommandEntry("compare", "cli.compare", "Compare a leader-based and a leaderless cluster."),
        CommandEntry(
            "simulate", "cli.simulate", "Run the comparison in a deterministic simulation."
        ),
        CommandEntry("run", "cli.compare", "Run a scenario like compare, but on one side only."),
        CommandEntry(
            "live", "addons.cli.live", "Watch both clusters in slow motion, and inject faults."
        ),
        CommandEntry(
            "decide", "addons.cli.decide", "Recommend leader-based or leaderless replication."
        ),
        CommandEntry("fuzz", "cli.fuzz", "Find bugs with random scenarios, in virtual time."),
    ),
    "Choose scenarios and systems": (
        CommandEntry(
            "scenarios", "cli.scenarios", "List scenarios and the question that each answers."
        ),
        CommandEntry("show", "cli.scenarios", "Describe what a scenario does."),
        CommandEntry("new", "cli.scenarios", "Write a new scenario file to start from."),
        CommandEntry("validate", "cli.scenarios", "Check scenario files for errors."),
        CommandEntry("settings", "cli.scenarios", "List all settings of scenarios and systems."),
        CommandEntry(
            "systems",
            "addons.cli.systems",
            "List the systems to compare, or download real databases.",
        ),
    ),
    "Check and inspect results": (
        CommandEntry("check", "cli.check", "Check a stored run, or a history file from any tool."),
        CommandEntry(
            "explain", "cli.check", "Explain a violation, step by step and with its causes."
        ),
        CommandEntry("report", "cli.reports", "Print the report of a stored run."),
        CommandEntry("runs", "cli.reports", "List the stored runs, newest first."),
        CommandEntry("checks", "cli.check", "List the checks and the anomalies that each detects."),
        CommandEntry("export", "cli.check", "Export a run's history for another tool."),
    ),
    "Use a cluster interactively": (
        CommandEntry("up", "addons.cli.clusters", "Start a cluster and keep it running."),
        CommandEntry("down", "addons.cli.clusters", "Stop a cluster and keep its data."),
        CommandEntry("status", "addons.cli.status", "Show each node's view of a cluster."),
        CommandEntry(
            "renew", "addons.cli.clusters", "Heal a running database and delete its data."
        ),
        CommandEntry("kv", "addons.cli.kv", "Read and write keys of a running cluster."),
        CommandEntry(
            "fault", "addons.cli.fault", "Inject faults into a running cluster, and heal them."
        ),
    ),
    "Learn replication": (
        CommandEntry(
            "lab", "cli.lab", "Implement protocols in ten labs, checked by the simulator."
        ),
    ),
    "Maintain this project": (
        CommandEntry("record", "addons.cli.record", "Run fault tests on all installed databases."),
        CommandEntry(
            "publish",
            "addons.cli.publish",
            "Build a website of the manual, database results and labs.",
        ),
    ),
}
LISTED_COMMANDS = [entry for entries in GROUPS.values() for entry in entries]
HIDDEN_COMMANDS = [
    CommandEntry("node", "addons.cli.internal"),
    CommandEntry("test-cluster", "addons.cli.internal"),
]
COMMANDS = {entry.name: entry for entry in (*LISTED_COMMANDS, *HIDDEN_COMMANDS)}

_CLUSTERS = ("running clusters", "use replication live for simulated ones")
# The commands that need Linux: what needs it, and the alternative.
LINUX_COMMANDS = {
    **dict.fromkeys(("up", "down", "status", "renew", "kv", "fault"), _CLUSTERS),
    **dict.fromkeys(("node", "test-cluster"), _CLUSTERS),
    "record": ("real databases", "use replication simulate with a model, as in --leader like:etcd"),
    "publish": ("website builds", "replication simulate writes a report that stands alone"),
}

EPILOG = """\b
First steps:
  replication compare leader-crash   the same crash on both clusters
  replication decide                 leader or leaderless, for your workload
  replication live                   both clusters, animated in a browser
  replication scenarios              more experiments to run
  replication check operations.csv   check a history of your own database
  replication up raft                a cluster for kv, fault and status
  replication lab                    write your own protocol

\b
Exit codes: 0 all expectations met, 1 violated, 2 usage error,
3 unknown or inconclusive, 4 the run itself failed, 130 interrupted.
"""


def _refusing_command(name: str) -> click.Command:
    """Return a command that accepts any arguments, and reports that ``name`` needs Linux."""
    return click.Command(
        name,
        context_settings={"ignore_unknown_options": True, "allow_extra_args": True},
        callback=lambda: require_linux(*LINUX_COMMANDS[name]),
        add_help_option=False,
    )


class LazyGroup(ErrorHandlingCommand, click.Group):
    """A command group that imports a command's module only when the command is called."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of the commands, in the order of ``GROUPS``."""
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        entry = COMMANDS.get(cmd_name)
        if entry is None:
            return None
        if cmd_name in LINUX_COMMANDS and not is_linux():
            return _refusing_command(cmd_name)
        try:
            module = import_module(f"replication.{entry.module}")
        except ModuleNotFoundError as error:
            if error.name != "replication.addons":
                raise
            ctx.fail(f"'{cmd_name}' needs the add-ons ({error.name}), which are not installed.")
        command = getattr(module, f"{cmd_name.replace('-', '_')}_command")
        assert isinstance(command, click.Command), f"{cmd_name} is not a command"
        command.short_help = entry.summary
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the commands under their headings, without importing them."""
        width = max(len(entry.name) for entry in LISTED_COMMANDS)
        for heading, entries in GROUPS.items():
            with formatter.section(heading):
                formatter.write_dl([(entry.name.ljust(width), entry.summary) for entry in entries])

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        """Complete a command or option name, without importing any command."""
        commands = [
            CompletionItem(entry.name, help=entry.summary)
            for entry in LISTED_COMMANDS
            if entry.name.startswith(incomplete)
        ]
        return commands + click.Command.shell_complete(self, ctx, incomplete)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Look up a command as click does; for an unknown name, suggest a similar one."""
        suggestions = get_close_matches(args[0], COMMANDS, n=1)
        if args[0] not in COMMANDS and suggestions:
            ctx.fail(f"No such command '{args[0]}'. Did you mean '{suggestions[0]}'?")
        return super().resolve_command(ctx, args)


def _print_version(context: click.Context, option: click.Parameter, requested: bool) -> None:
    if requested and not context.resilient_parsing:
        from replication.version import describe_version

        click.echo(f"replication, version {describe_version()}")
        context.exit()


@click.command(
    cls=LazyGroup,
    epilog=EPILOG,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
)
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_print_version,
    help="Show the version and the commit, and exit.",
)
def main() -> None:
    """Compare leader-based and leaderless replication under the same workload and faults."""
    sys.path.append(os.getcwd())  # finds a user's own backend, like `python -m`


SIMULATING_COMMANDS = (["simulate"], ["fuzz"], ["lab"], ["decide"])
HASH_SEED = "6640"  # the same as Dask's workers use


def run() -> None:
    """Entry point of the ``replication`` command.

    A simulation must depend only on its seed, even if protocol code iterates over a set. Python
    randomizes hashes per process, so commands that run simulations first restart the interpreter
    with a fixed PYTHONHASHSEED.
    """
    if sys.argv[1:2] in SIMULATING_COMMANDS and os.environ.get("PYTHONHASHSEED") != HASH_SEED:
        restart_interpreter({**os.environ, "PYTHONHASHSEED": HASH_SEED})
    from replication.cli.closed_pipe import ignore_closed_pipes

    ignore_closed_pipes()
    use_utf8_for_redirected_output()
    enable_ascii_fallback()
    main()


__all__ = ["ExitCode", "main", "run"]

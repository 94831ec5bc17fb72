"""The command line. ``commands`` lists every command and the module that implements it.

``exit_codes`` turns errors into one-line messages. Exit codes: 0 all expectations met, 1 violated,
2 usage, 3 unknown or inconclusive, 4 the run itself failed, 130 interrupted (after healing).
"""

import os
import sys
from collections.abc import Sequence
from importlib import import_module

import click
from click.shell_completion import CompletionItem

from replication.cli.commands import ARGUMENTS, COMMANDS, GROUPS, LISTED_COMMANDS, MAIN_COMMANDS
from replication.cli.exit_codes import ErrorHandlingCommand, ExitCode, enable_ascii_fallback
from replication.cli.printing import echo
from replication.errors import ConfigError
from replication.util.garbage_collection import collect_rarely
from replication.util.module_path import SINGLE_THREADED_LIBRARIES, child_environment
from replication.util.portability import (
    is_linux,
    require_linux,
    require_open_files,
    restart_interpreter,
    use_utf8_for_redirected_output,
)

_CLUSTERS = ("running clusters", "use replication live for simulated ones")
# The commands that need Linux: what needs it, and the alternative.
LINUX_COMMANDS = {
    **dict.fromkeys(("up", "down", "status", "renew", "kv", "fault"), _CLUSTERS),
    **dict.fromkeys(("node", "test-cluster"), _CLUSTERS),
    "record": ("real databases", "use replication simulate with a model, as in --leader like:etcd"),
    "publish": ("website builds", "replication simulate writes a report that stands alone"),
}

FIRST_STEPS = (
    ("replication compare quick", "Both designs side by side, in a minute."),
    ("replication compare", "The answer: leader-based or leaderless?"),
    ("replication compare failover", "Failed requests and data loss per fault."),
    ("replication compare conflicts", "What happens to concurrent writes."),
    ("replication compare etcd cassandra", "The comparison on real databases."),
)
EPILOG = """\b
Exit codes: 0 all expectations met, 1 violated, 2 usage error,
3 unknown or inconclusive, 4 the run itself failed, 130 interrupted.
"""


def expand_aliases(arguments: Sequence[str]) -> list[str]:
    """Rewrite ``help COMMAND`` to ``COMMAND --help``."""
    first, *rest = arguments or [""]
    if first == "help":
        return [*(word for word in rest if word != "help"), "--help"]
    return [*arguments]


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

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        ctx.meta[ARGUMENTS] = expand_aliases(args)
        return super().parse_args(ctx, [*ctx.meta[ARGUMENTS]])

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write one screen with the first steps and the main commands; with --all, everything."""
        self.format_usage(ctx, formatter)
        self.format_help_text(ctx, formatter)
        with formatter.section("Start here"):
            formatter.write_dl(FIRST_STEPS, col_max=40)
        if "--all" in ctx.meta.get(ARGUMENTS, ()):
            self.format_options(ctx, formatter)
            self.format_epilog(ctx, formatter)
            return
        with formatter.section("Commands"):
            formatter.write_dl([(name, COMMANDS[name].summary) for name in MAIN_COMMANDS])
        formatter.write("\nMore: replication help COMMAND, and replication --help --all\n")

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List all commands under their headings, without importing them."""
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
        """Look up a command as click does; for an unknown name, suggest what was meant."""
        if args[0] not in COMMANDS and not ctx.resilient_parsing:
            from replication.cli.suggestions import explain_unknown_command

            raise ConfigError([explain_unknown_command(args[0], args[1:])])
        return super().resolve_command(ctx, args)


def _print_version(context: click.Context, option: click.Parameter, requested: bool) -> None:
    if requested and not context.resilient_parsing:
        from replication.version import describe_version

        echo(f"replication, version {describe_version()}")
        context.exit()


def _print_all_commands(context: click.Context, option: click.Parameter, requested: bool) -> None:
    if requested and not context.resilient_parsing:
        echo(context.get_help())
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
@click.option(
    "--all",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_print_all_commands,
    help="With --help: list all commands.",
)
@click.pass_context
def main(context: click.Context) -> None:
    """Compare leader-based and leaderless replication under the same faults."""
    if os.getcwd() not in sys.path:
        sys.path.append(os.getcwd())  # for a user's own backend; last, so that it hides no module
    if context.invoked_subcommand in LINUX_COMMANDS.keys() - {"publish"}:
        require_open_files()


SIMULATING_COMMANDS = (["simulate"], ["fuzz"], ["lab"], ["decide"])
HASH_SEED = "6640"  # the same as Dask's workers use


def run() -> None:
    """Entry point of the ``replication`` command.

    A simulation must depend only on its seed, even if protocol code iterates over a set. Python
    randomizes hashes per process, so commands that run simulations first restart the interpreter
    with a fixed PYTHONHASHSEED.
    """
    os.environ.update(SINGLE_THREADED_LIBRARIES)
    command = expand_aliases(sys.argv[1:])[:1]
    if command in SIMULATING_COMMANDS and os.environ.get("PYTHONHASHSEED") != HASH_SEED:
        restart_interpreter({**child_environment(), "PYTHONHASHSEED": HASH_SEED})
    from replication.cli.closed_pipe import ignore_closed_pipes

    if command in (["compare"], ["simulate"]):
        collect_rarely()
    ignore_closed_pipes()
    use_utf8_for_redirected_output()
    enable_ascii_fallback()
    main()


__all__ = ["ExitCode", "main", "run"]

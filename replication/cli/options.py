"""Options that several commands share."""

import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import click

SEED_MAX = 2**63 - 1
TEXT, JSON, MARKDOWN, CSV = "text", "json", "md", "csv"
Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]


def together(*options: Decorator) -> Decorator:
    """Return one decorator that adds several options, in this order."""

    def add(function: Callable[..., Any]) -> Callable[..., Any]:
        for option in reversed(options):
            function = option(function)
        return function

    return add


def listed_names(text: str) -> list[str]:
    """Parse a comma-separated list of systems, ignoring case and spaces: "Redis, etcd"."""
    return [name for item in text.split(",") if (name := item.strip().lower())]


quiet_option = click.option("-q", "--quiet", is_flag=True, help="Show no progress.")
cluster_option = click.option("--cluster", metavar="NAME", help="The cluster, if several are up.")
runs_option = click.option(
    "--out",
    "runs",
    type=click.Path(file_okay=False, path_type=Path),
    default=Path("runs"),
    show_default=True,
    help="Folder with the runs.",
)
model_option = click.option(
    "--model",
    metavar="NAME",
    help="Type of the objects in a file; by default, what fits the operations.",
)
initial_option = click.option(
    "--initial",
    metavar="VALUE",
    help="What every object in a file held at first: JSON, or unknown.",
)
full_option = click.option("--full", is_flag=True, help="Print all tables, not only the answer.")


def format_option(*formats: str) -> Decorator:
    """Return ``--format``, the first of ``formats`` being the default."""
    return click.option(
        "--format",
        "output",
        type=click.Choice(formats),
        default=formats[0],
        show_default=True,
        help="Format of the output.",
    )


def refuse_model_of_run(model: str | None, initial: str | None) -> None:
    if model is not None or initial is not None:
        raise click.UsageError("--model and --initial are for history files: a run knows them")


class Workers(click.ParamType[int | str]):
    """A number of worker processes or, if ``cluster`` is set, the address of a Dask cluster."""

    name = "workers"

    def __init__(self, *, cluster: bool = True) -> None:
        self._cluster = cluster

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        text = str(value)
        if text.isdecimal() and int(text):
            return int(text)
        if not re.fullmatch(r"(tcp|tls)://\S+:\d+", text):
            also = " or tcp://host:8786" if self._cluster else ""
            self.fail(f"{text!r} is no number of processes, expected for example 4{also}")
        if not self._cluster:
            self.fail(f"{text}: this runs on this machine only, expected a number of processes")
        return text


workers_option = click.option(
    "--workers",
    type=Workers(),
    metavar="N|ADDRESS",
    help="Processes, one per core by default; or a Dask cluster: tcp://host:8786.",
)


def without_effect(flag: str, **kind: Any) -> Decorator:
    """Return a hidden option that is accepted for compatibility and only prints a warning."""

    def say(ctx: click.Context, param: click.Parameter, value: object) -> None:
        if value:
            click.echo(f"{flag} has no effect", err=True)

    return click.option(flag, hidden=True, expose_value=False, callback=say, **kind)


class Seeds(click.ParamType[Sequence[int | str]]):
    """An inclusive range of seeds A-B, a single seed, or a variation such as 7+1."""

    name = "seeds"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if re.fullmatch(r"\d+(\+\d+)+", str(value)):
            return (str(value),)
        match = re.fullmatch(r"(\d+)(-(\d+))?", str(value))
        if match is None:
            self.fail(f"{value!r} is not a range of seeds, expected for example 1-1000", param)
        low, high = int(match[1]), int(match[3] or match[1])
        if low > high:
            self.fail(f"{value} ends before it begins, expected {high}-{low}", param)
        if high > SEED_MAX:
            self.fail(f"{high} is too large, expected at most {SEED_MAX}", param)
        return range(low, high + 1)

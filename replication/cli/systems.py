"""``replication systems``: lists the systems to compare, and downloads real databases."""

from typing import TYPE_CHECKING

import click

from replication.cli.options import parse_system_names

if TYPE_CHECKING:
    from rich.console import Console


@click.command("systems")
@click.option("--get", "names", metavar="NAMES", help="Download real databases; needs no root.")
@click.option(
    "--newest", is_flag=True, help="With --get: download the newest releases, from conda-forge."
)
def systems_command(names: str | None, newest: bool) -> None:
    """List the systems to compare, and which are installed.

    A model (like:etcd) is a built-in system with the settings of a real one; `replication settings
    like:etcd` shows the source of each value.

    --get downloads databases into ~/.cache, with apt or Maven as set up on this machine. Nothing
    is downloaded without --get.

    With --newest it takes PostgreSQL and Redis from conda-forge, with micromamba, mamba or conda as
    set up on this machine.

    \b
    $ replication systems
    $ replication systems --get etcd,cassandra
    $ replication systems --get postgresql,redis --newest
    """
    from rich.console import Console

    if names is None and newest:
        raise click.UsageError("--newest needs --get, as in: --get redis --newest")
    if names is None:
        _print_systems(Console())
        return
    for name in parse_system_names(names):
        _download_database(name, newest, Console())


def _print_systems(console: "Console") -> None:
    from rich.table import Table

    from replication.backends.models import load_models
    from replication.backends.registry import LIKE, installed_backends, load_backend
    from replication.engines.install import packages
    from replication.protocol import Family

    backends = sorted(map(load_backend, installed_backends()), key=lambda backend: backend.name)
    for family in Family:
        table = Table(box=None, title=f"--{family}", title_justify="left", title_style="bold")
        for heading in ("name", "system", "status", "memory per node"):
            table.add_column(heading)
        for backend in backends:
            if backend.family is not family:
                continue
            if backend.engine is None:
                table.add_row(backend.name, backend.title, "built in")
                continue
            package = backend.engine.package
            place = packages.find_installation(backend.name, package)
            status = f"installed, {packages.detect_version(package, place) or 'version unknown'}"
            if place.missing:
                status = f"replication systems --get {backend.name}"
            real = f"{backend.title} (real database)"
            table.add_row(backend.name, real, status, f"{package.memory_mb} MB")
        console.print(table)
        table = Table(box=None)
        leads = family is Family.LEADER
        for heading in ("model", "modelled on", *(["outage after a crash"] if leads else [])):
            table.add_column(heading)
        for name, model in load_models().items():
            if load_backend(model.backend).family is family:
                outage = [model.outage_description] if leads else []
                table.add_row(f"{LIKE}{name}", model.system, *outage)
        console.print(table)


def _download_database(name: str, newest: bool, console: "Console") -> None:
    from rich.progress import Progress

    from replication.backends.registry import load_backend
    from replication.engines.install import packages
    from replication.errors import ConfigError

    backend = load_backend(name)
    if backend.engine is None:
        raise ConfigError([f"{name} is built in: there is nothing to download"])
    package = backend.engine.package
    missing = {} if newest else packages.packages_to_download(backend.name, package)
    if not missing and not newest:
        console.print(f"{backend.title} is already installed.")
        return
    with Progress(console=console, transient=True, disable=not console.is_terminal) as progress:
        if newest:
            task = progress.add_task("", total=2)
            for step in packages.download_newest_release(backend.name, package):
                progress.update(task, description=step, advance=1)
        for component, needed in missing.items():
            debian = packages.missing_debian_packages(component, needed)
            task = progress.add_task("", total=packages.count_download_steps(needed, debian))
            for step in packages.download_package(component, needed, debian):
                progress.update(task, description=step, advance=1)
    place = packages.find_installation(backend.name, package)
    console.print(
        f"{backend.title} {packages.detect_version(package, place)} is installed in {place.root}."
    )
    side = backend.family.value
    console.print(f"Try it: replication run real-crash --side {side} --{side} {name}")

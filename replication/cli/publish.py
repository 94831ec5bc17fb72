"""``replication publish``: builds the project's website."""

from pathlib import Path

import click


@click.command("publish")
@click.argument("folder", type=click.Path(file_okay=False, path_type=Path))
@click.option(
    "--pyodide",
    metavar="FOLDER",
    default="",
    help="Include the interactive live page, using Pyodide (Python for browsers) from FOLDER.",
)
def publish_command(folder: Path, pyodide: str) -> None:
    """Build a website of the manual, database results and labs.

    It needs a clone of the repository, and Sphinx, which `uv sync` installs there. Any web server
    can serve FOLDER; its pages load nothing from elsewhere. For the live page, `npm install
    pyodide` downloads Pyodide (Python for browsers).

    \b
    $ replication publish site
    $ replication publish site --pyodide node_modules/pyodide
    """
    from replication.cli.exit_codes import ExitCode, exit_with_error
    from replication.record.site import build_site

    if problems := build_site(Path.cwd(), folder, pyodide):
        exit_with_error("\n".join(problems), ExitCode.VIOLATED)
    click.echo(f"Open {folder / 'index.html'}")

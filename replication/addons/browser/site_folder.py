"""Copies a finished site into the user's folder, which may hold an earlier site and other files."""

import re
from collections.abc import Iterable
from pathlib import Path

from replication.ownership import OutputFolder, contains, is_real_file, walk
from replication.report.storage.run_directory import is_report_page

INDEX = "index.html"

_is_live_page = contains(
    '<html lang="en" data-runtime="', '<html lang="en" data-engine="worker" data-pyodide="'
)
_is_labs_page = contains('<script type="module" src="browser/main.js">')
_is_manual_page = contains("_static/record.css")
_MANUAL_ASSETS = re.compile(r"_(static|images)/.+|\.buildinfo|objects\.inv|searchindex\.js")


def open_site(folder: Path) -> OutputFolder:
    """Return the site in ``folder``, which need not exist.

    Earlier releases wrote no manifest. Their pages are recognised by their contents, and the other
    files by the page that loads them.
    """

    def is_earlier_file(path: Path) -> bool:
        name = path.relative_to(folder).as_posix()
        if name.startswith("browser/"):
            return _is_labs_page(folder / "labs.html") or _is_live_page(folder / INDEX)
        if _MANUAL_ASSETS.fullmatch(name):
            return _is_manual_page(folder / "genindex.html")
        if path.suffix == ".html":
            kinds = _is_live_page, _is_labs_page, _is_manual_page, is_report_page
            return any(is_kind(path) for is_kind in kinds)
        return _is_live_page(path.with_name(INDEX))

    return OutputFolder(folder, is_earlier_file)


def read_files(built: Path) -> dict[str, bytes]:
    """Return the contents of all files below ``built``, by relative path."""
    files = filter(is_real_file, walk(built))
    return {path.relative_to(built).as_posix(): path.read_bytes() for path in files}


def install_site(built: Path, folder: Path, kept: Iterable[str] = ()) -> None:
    """Copy the site ``built`` into ``folder``; raise ConfigError if a user's file is in the way.

    The files of an earlier site that this one lacks are deleted, since they may be of labs or
    pages that are no longer public. The subfolders ``kept`` are exempt.
    """
    parents = [folder / name for name in kept]
    outdated = [path for path in walk(folder) if not any(map(path.is_relative_to, parents))]
    open_site(folder).write(read_files(built), outdated)

"""Copies a finished site into the user's folder, which may hold an earlier site and other files."""

import re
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


def install_site(built: Path, folder: Path) -> None:
    """Copy the site ``built`` into ``folder``; raise ConfigError if a user's file is in the way."""
    open_site(folder).write(read_files(built))


def replace_site(built: Path, folder: Path, reports: str) -> None:
    """Like ``install_site``, but delete the files of an earlier site that this one lacks.

    They may be of labs or pages that are no longer public. A report in the subfolder ``reports``
    took minutes to make, so it stays unless this site has a new one.
    """
    site = open_site(folder)

    def is_outdated(path: Path) -> bool:
        top, *below = path.relative_to(folder).parts
        if top == reports:
            return bool(below) and (built / top / below[0]).is_dir()
        is_manual = _MANUAL_ASSETS.fullmatch("/".join([top, *below])) or (
            path.suffix == ".html" and _is_manual_page(path)
        )
        return site.lists(path) or bool(is_manual)

    site.write(read_files(built), [*filter(is_outdated, walk(folder))])

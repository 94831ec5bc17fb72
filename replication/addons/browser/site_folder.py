"""Copies a finished site into the user's folder, which may hold an earlier site and other files."""

from pathlib import Path

from replication.util.ownership import OutputFolder, is_real_file, walk

INDEX = "index.html"


def read_files(built: Path) -> dict[str, bytes]:
    """Return the contents of all files below ``built``, by relative path."""
    files = filter(is_real_file, walk(built))
    return {path.relative_to(built).as_posix(): path.read_bytes() for path in files}


def install_site(built: Path, folder: Path) -> None:
    """Copy the site ``built`` into ``folder``; raise ConfigError if a user's file is in the way."""
    OutputFolder(folder).write(read_files(built))


def replace_site(built: Path, folder: Path, reports: str) -> None:
    """Like ``install_site``, but delete the files of an earlier site that this one lacks.

    They may be of labs or pages that are no longer public. A report in the subfolder ``reports``
    took minutes to make, so it stays unless this site has a new one.
    """

    def is_outdated(path: Path) -> bool:
        top, *below = path.relative_to(folder).parts
        return top != reports or (bool(below) and (built / top / below[0]).is_dir())

    OutputFolder(folder).write(read_files(built), filter(is_outdated, walk(folder)))

"""Tells the files that this tool wrote from the user's, before one is overwritten or deleted.

A file is ours if the manifest of its output folder records it. A link is never followed: it belongs
to the user, and so does its target.
"""

import hashlib
import json
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import chain, count
from pathlib import Path

import msgspec

from replication.errors import ConfigError, check_format
from replication.util.portability import link_target, replace_file

MANIFEST = ".replication-files.json"
MANIFEST_FORMAT = 1
_ANY_CONTENT = ""  # instead of a digest: see ``OutputFolder.adopt``
_REFUSALS_MAX = 10

# Says whether the tool wrote an existing regular file.
Recogniser = Callable[[Path], bool]


class _Manifest(msgspec.Struct):
    format: int
    files: dict[str, str] = {}  # the SHA-256 of each file, by its relative path with slashes


def is_real_folder(path: Path) -> bool:
    """Return whether ``path`` is a folder, and not a link to one."""
    return link_target(path) is None and path.is_dir()


def is_real_file(path: Path) -> bool:
    """Return whether ``path`` is a regular file, and not a link to one."""
    return link_target(path) is None and path.is_file()


def walk(folder: Path) -> Iterator[Path]:
    """Yield everything below ``folder``, each subfolder before its contents; follow no link."""
    for path in sorted(folder.iterdir()) if folder.is_dir() else ():
        yield path
        if is_real_folder(path):
            yield from walk(path)


def contains(*marks: str) -> Recogniser:
    """Return a recogniser of the files that contain at least one of ``marks``."""

    def has_mark(path: Path) -> bool:
        content = path.read_bytes() if is_real_file(path) else b""
        return any(mark.encode() in content for mark in marks)

    return has_mark


def is_writable(path: Path, is_own: Recogniser) -> bool:
    """Return whether ``path`` does not exist, or is a regular file that ``is_own`` recognises."""
    return not os.path.lexists(path) or (is_real_file(path) and is_own(path))


def require_own(folder: Path, names: Iterable[str], is_own: Recogniser) -> None:
    """Raise ConfigError if writing the files ``names`` in ``folder`` would change a user's file.

    ``folder`` itself may be a link, because the user chose it.
    """
    foreign: dict[Path, None] = {}
    for name in names:
        if obstacle := _obstacle(folder, name):
            foreign[obstacle] = None
        elif not is_writable(folder / name, is_own):
            foreign[folder / name] = None
    problem = "was not written by this command, or was edited; move it away"
    problems = [f"{path} {problem}" for path in foreign]
    if len(problems) > _REFUSALS_MAX:
        problems[_REFUSALS_MAX:] = [f"and so were {len(problems) - _REFUSALS_MAX} more files"]
    if problems:
        raise ConfigError(problems)


def _obstacle(folder: Path, name: str) -> Path | None:
    """Return the first link or file that is in the place of a parent folder of ``name``."""
    for parent in reversed(Path(name).parents[:-1]):
        if os.path.lexists(folder / parent) and not is_real_folder(folder / parent):
            return folder / parent
    return None


def writable_path(path: Path, is_own: Recogniser = lambda _: False) -> Path:
    """Return ``path``, or if that is the user's, the first of NAME-2, NAME-3 ... that is not."""
    numbered = (path.with_stem(f"{path.stem}-{number}") for number in count(2))
    return next(each for each in chain([path], numbered) if is_writable(each, is_own))


def write_atomically(path: Path, content: str | bytes, *, is_chosen: bool = False) -> None:
    """Replace ``path`` atomically, so that neither a reader nor a crash sees a partial file.

    Raises ConfigError if ``path`` is a link or a folder, unless the user has chosen it as output.
    """
    if not is_chosen:
        require_own(path.parent, [path.name], lambda _: True)
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    if isinstance(content, str):
        # A key may hold a lone surrogate, which UTF-8 cannot encode; JSON reads "\\ud800" as one.
        content = content.encode(errors="backslashreplace")
    try:
        temporary.write_bytes(content)
        replace_file(temporary, path)
    except OSError as error:  # Python's error for a full disk has no path
        raise OSError(error.errno, error.strerror, str(path)) from None
    finally:
        temporary.unlink(missing_ok=True)


def write_new_file(path: Path, text: str) -> Path:
    """Write ``text`` to ``path``, or to a numbered name if that has other text; return the path."""
    content = text.encode(errors="backslashreplace")
    path = writable_path(path, lambda existing: existing.read_bytes() == content)
    write_atomically(path, content)
    return path


class OutputFolder:
    """A folder that the tool shares with the user, with a manifest of the files that it wrote.

    A file that the user has edited since counts as the user's, and so does an unlisted one.
    Commands that must leave each other's files alone use a different ``manifest``. Raises
    ConfigError if the manifest is unreadable.
    """

    def __init__(self, root: Path, manifest: str = MANIFEST) -> None:
        self.root = root
        self.had_manifest = False  # when the folder was opened
        self._manifest = path = root / manifest
        self._digests: dict[str, str] = {}
        try:
            record = msgspec.json.decode(path.read_bytes(), type=_Manifest)
        except (FileNotFoundError, NotADirectoryError):
            return
        except msgspec.DecodeError as error:
            raise ConfigError([f"{path} is not a list of files ({error}); delete it"]) from None
        check_format(path, record.format, MANIFEST_FORMAT)
        self.had_manifest, self._digests = True, record.files

    def inherit(self, names: Iterable[str], is_own: Recogniser = lambda _: True) -> None:
        """Take over the files ``names``, which an earlier release wrote without recording them.

        Only for a folder without a manifest. A file stays the user's if ``is_own`` rejects it. The
        next ``write`` records the others, so this happens only once.
        """
        assert not self.had_manifest, "an unlisted file belongs to the user"
        for name in names:
            path = self.root / name
            is_inside = path.is_relative_to(self.root) and ".." not in Path(name).parts
            if is_inside and not _obstacle(self.root, name) and is_real_file(path) and is_own(path):
                self._digests.setdefault(self._name(path), _sha256(path.read_bytes()))

    def owns(self, path: Path) -> bool:
        """Return whether the tool wrote ``path``, which exists below the root."""
        if self.has_adopted(path):
            return True
        if not (self.lists(path) and is_real_file(path)):
            return False
        return self._digests[self._name(path)] == _sha256(path.read_bytes())

    def require_writable(self, files: Mapping[str, bytes]) -> None:
        """Raise ConfigError if ``write`` would change a file of the user."""

        def is_harmless(path: Path) -> bool:
            return self.owns(path) or path.read_bytes() == files[self._name(path)]

        require_own(self.root, files, is_harmless)

    def write(self, files: Mapping[str, bytes], outdated: Iterable[Path] = ()) -> None:
        """Write ``files`` by relative path, and delete those of ``outdated`` that are the tool's.

        Raises ConfigError, before it changes anything, if a file of the user is in the way.
        """
        self.require_writable(files)
        deleted = [path for path in outdated if self._name(path) not in files and self.owns(path)]
        self.root.mkdir(parents=True, exist_ok=True)
        try:
            for name, content in files.items():
                (self.root / name).parent.mkdir(parents=True, exist_ok=True)
                write_atomically(self.root / name, content)
                self._digests[name] = _sha256(content)
            for path in deleted:
                path.unlink()
                self._digests.pop(self._name(path), None)
        finally:
            self._save()

    def adopt(self, paths: Iterable[Path]) -> None:
        """Record files, folders and links as ours whatever their contents, such as a node's."""
        if new := {self._name(path): _ANY_CONTENT for path in paths}:
            self._digests |= new
            self._save()

    def forget(self, paths: Iterable[Path]) -> None:
        """Remove ``paths`` from the manifest, so that a later file with such a name is not ours."""
        for path in paths:
            self._digests.pop(self._name(path), None)
        self._save()

    def listed(self) -> list[Path]:
        """Return the paths that the manifest names, which need not exist any more."""
        return [self.root / name for name in self._digests]

    def lists(self, path: Path) -> bool:
        """Return whether the manifest names ``path``, even if the user has edited it since."""
        return self._name(path) in self._digests

    def has_adopted(self, path: Path) -> bool:
        """Return whether ``adopt`` has recorded ``path``, which need not exist any more."""
        return self._digests.get(self._name(path)) == _ANY_CONTENT

    def _name(self, path: Path) -> str:
        return path.relative_to(self.root).as_posix()

    def _save(self) -> None:
        record = {"format": MANIFEST_FORMAT, "files": self._digests}
        write_atomically(self._manifest, json.dumps(record, indent=1, sort_keys=True) + "\n")


def _sha256(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()

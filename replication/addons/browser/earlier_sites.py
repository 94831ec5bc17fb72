"""The names of the files on a site of 0.3.0 or earlier, which has no manifest."""

import hashlib
import json
import re
from collections.abc import Iterator
from pathlib import Path

import msgspec

from replication.util.ownership import is_real_file

PARTS = Path(__file__).with_name("earlier_sites.toml")
_SEARCH_INDEX = "searchindex.js"
_REPORT = re.compile(r"reports/[^/]+/report\.html")
_RUN_LINK = re.compile(r'href="(runs/\d{8}T\d{6}Z-[\w.-]+)/')
_RUN_PAGES = ("report.html", "failover.html", "conflicts.html")


class _Part(msgspec.Struct, forbid_unknown_fields=True):
    """The files that a release always wrote together; see ``earlier_sites.toml``."""

    mark: str
    sha256: list[str]
    names: list[str]
    folders: tuple[str, ...] = ("",)


def earlier_names(site: Path) -> Iterator[str]:
    """Yield the relative path of each file that an earlier release wrote into ``site``."""
    for part in msgspec.toml.decode(PARTS.read_bytes(), type=dict[str, _Part]).values():
        for folder in part.folders:
            # Windows got other line endings.
            mark = _read(site / folder / part.mark).replace(b"\r\n", b"\n")
            if hashlib.sha256(mark).hexdigest() not in part.sha256:
                continue
            yield from (folder + name for name in (part.mark, *part.names))
            if _SEARCH_INDEX in part.names:
                yield from _manual_pages(site)


def _manual_pages(site: Path) -> Iterator[str]:
    """Yield the pages that Sphinx listed in its search index, and those of the reports' runs."""
    index = _read(site / _SEARCH_INDEX).strip().removeprefix(b"Search.setIndex(")
    try:
        documents = msgspec.convert(json.loads(index.removesuffix(b")"))["docnames"], list[str])
    except (ValueError, KeyError, TypeError, msgspec.ValidationError):
        return
    for page in (f"{document}.html" for document in documents):
        yield page
        if _REPORT.fullmatch(page):
            folder = page.rpartition("/")[0]
            for run in set(_RUN_LINK.findall(_read(site / page).decode(errors="replace"))):
                yield from (f"{folder}/{run}/{name}" for name in _RUN_PAGES)


def _read(path: Path) -> bytes:
    return path.read_bytes() if is_real_file(path) else b""

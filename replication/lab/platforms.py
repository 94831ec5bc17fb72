"""Reads the person from the names that Moodle and Canvas give to downloaded submissions."""

import re
import unicodedata
from typing import Literal

import msgspec

Platform = Literal["Moodle", "Canvas"]

_NAME_PATTERNS: tuple[tuple[Platform, re.Pattern[str]], ...] = (
    # A folder for each kind of submission, or a prefix of each file's name
    # (moodle/moodle, mod/assign/classes/downloader.php).
    ("Moodle", re.compile(r"(?P<name>.*?)_(?P<id>[0-9]+)_assignsubmission_")),
    # The name is in lower case, and the second number is the file's id
    # (instructure/canvas-lms, lib/content_zipper.rb). A leading number is rather a date.
    (
        "Canvas",
        re.compile(
            r"(?![0-9]+_)(?P<name>[^A-Z .]*?)(^|_)(LATE_)?"
            r"(?P<id>anon_[A-Za-z0-9]{5}|(?<=_)[1-9][0-9]*)"
            r"_([1-9][0-9]*_.|(text|link)\.html\Z)"
        ),
    ),
)


class Person(msgspec.Struct, frozen=True):
    """The person whose submission a platform has exported."""

    platform: Platform
    id: str  # Moodle's participant number in this assignment, or Canvas's user id
    name: str

    @property
    def key(self) -> tuple[Platform, str]:
        """What identifies the person. Two people may have the same name."""
        return self.platform, self.id


def identify_person(file_name: str) -> Person | None:
    """Return the person in the name of a downloaded file or folder, or None if it has none."""
    found = []
    for platform, pattern in _NAME_PATTERNS:
        if match := pattern.match(file_name):
            found.append((match.start("id"), Person(platform, match["id"], match["name"])))
    # The student chooses the end of the name, which may look like another id.
    return min(found, key=lambda each: each[0])[1] if found else None


def normalize_name(name: str) -> str:
    """Return the letters and digits of ``name``, in a form in which names can be compared."""
    return "".join(filter(str.isalnum, unicodedata.normalize("NFC", name).casefold()))

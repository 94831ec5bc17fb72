"""Decides whether a class's files are a download from Moodle or Canvas, and whose each file is.

Moodle marks its names with a word of its own. Canvas only adds two numbers, which an ordinary name
such as ``lab_12_7001_final`` has too, so the whole class or a grade sheet must confirm it.
"""

import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Literal

import msgspec

from replication.lab.definition.catalogue import Task

Platform = Literal["Moodle", "Canvas", "Gradescope"]

# A folder for each kind of submission, or a prefix of each file's name
# (moodle/moodle, mod/assign/classes/downloader.php).
_MOODLE_NAME = re.compile(r"(?P<name>.*?)_(?P<id>[0-9]+)_assignsubmission_")
# The name is in lower case, and the second number is the file's id
# (instructure/canvas-lms, lib/content_zipper.rb). A leading number is rather a date.
_CANVAS_NAME = re.compile(
    r"(?![0-9]+_)(?P<name>[^A-Z .]*?)(^|_)(LATE_)?"
    r"(?P<id>anon_[A-Za-z0-9]{5}|(?<=_)[1-9][0-9]*)"
    r"_((?P<file_id>[1-9][0-9]*)_(?=.)(?P<stem>[^.]*)|(text|link)\.html\Z)"
)
_DATE = re.compile(r"20[0-9]{2}(0[1-9]|1[0-2])(0[1-9]|[12][0-9]|3[01])")
_NAME_PATTERNS: dict[Platform, re.Pattern[str]] = {"Moodle": _MOODLE_NAME, "Canvas": _CANVAS_NAME}


class Person(msgspec.Struct, frozen=True):
    """The person whose submission a platform has exported."""

    platform: Platform
    id: str  # Moodle's participant number in this assignment, or the platform's id of the user
    name: str
    aliases: tuple[str, ...] = ()  # further names, ids and email addresses in the export

    @property
    def identities(self) -> list[str]:
        """The texts that may be the person's student id. Moodle's id is for only one assignment."""
        own = [self.name] if self.platform == "Moodle" else [self.name, self.id]
        return with_user_names([*own, *self.aliases])

    @property
    def key(self) -> tuple[Platform, str]:
        """What identifies the person. Two people may have the same name."""
        return self.platform, self.id


def parse_person(file_name: str) -> Person | None:
    """Return the person that a file or folder belongs to if a platform named it, or None."""
    found = []
    for platform, pattern in _NAME_PATTERNS.items():
        if match := pattern.match(file_name):
            found.append((match.start("id"), Person(platform, match["id"], match["name"])))
    # The student chooses the end of the name, which may look like another id.
    return min(found, key=lambda each: each[0])[1] if found else None


def with_user_names(identities: Sequence[str]) -> list[str]:
    """Return ``identities``, and the user name of each email address among them."""
    return [*identities, *(text.partition("@")[0] for text in identities if "@" in text)]


def uploaded_name(path: str) -> str:
    """Return ``path`` without the prefix that Canvas adds, which differs for each file."""
    match = _CANVAS_NAME.match(path)
    return path[match.start("stem") :] if match and match["file_id"] else path


def identify_people(
    tasks: Mapping[str, Task | None], platform: Platform | None = None
) -> dict[str, Person]:
    """Return by file name the people of a class, who are all of one platform.

    ``tasks`` has every file name of the class, with the lock in that file. ``platform`` is that of
    the class's grade sheet, if it has one. A file that is not in the result counts as a submitter
    of its own.
    """
    people: dict[Platform, dict[str, Person]] = {"Moodle": {}, "Canvas": {}}
    for file_name in tasks:
        if (person := parse_person(file_name)) is not None:
            people[person.platform][file_name] = person
    if platform != "Moodle" and (confirmed := _confirm_canvas(people["Canvas"], tasks)):
        return confirmed
    return {} if platform == "Canvas" else people["Moodle"]


def _confirm_canvas(
    people: Mapping[str, Person], tasks: Mapping[str, Task | None]
) -> dict[str, Person]:
    """Return the ``people`` whose ids are Canvas's, if most of the class has one; or else none."""
    names, files, students, lab_numbers = [], [], [], set()
    for file_name, person in people.items():
        match, task = _CANVAS_NAME.match(file_name), tasks[file_name]
        assert match is not None, "the person was read from this name"
        names.append((person.id, person.name))
        if match["file_id"]:
            files.append((match["file_id"], (person, match["stem"])))
        if task is not None:
            if match["file_id"] == task.student:
                return {}
            students.append((person.id, task.student))
            lab_numbers.add(task.lab.partition("-")[0].lstrip("0"))
    # On Canvas, an id belongs to one person or to one file.
    if _ambiguous_keys(names) or _ambiguous_keys(files):
        return {}
    other_numbers = lab_numbers | _ambiguous_keys(students)
    confirmed = {
        file_name: person
        for file_name, person in people.items()
        if person.id not in other_numbers and not _DATE.fullmatch(person.id)
    }
    # A prefix that all files have in common, such as "week_3", names no person.
    has_several_names = len({person.name or person.id for person in confirmed.values()}) > 1
    return confirmed if has_several_names and 2 * len(confirmed) > len(tasks) else {}


def _ambiguous_keys(pairs: Iterable[tuple[str, object]]) -> set[str]:
    """Return the keys that occur with several values."""
    values = defaultdict(set)
    for key, value in pairs:
        values[key].add(value)
    return {key for key, found in values.items() if len(found) > 1}


def normalize_name(name: str) -> str:
    """Return the letters and digits of ``name``, in a form in which names can be compared."""
    return "".join(filter(str.isalnum, unicodedata.normalize("NFC", name).casefold()))


def split_words(name: str) -> list[str]:
    """Return the runs of letters and the runs of digits in ``name``, normalized."""
    return re.findall(r"\d+|[^\W\d_]+", unicodedata.normalize("NFC", name).casefold())

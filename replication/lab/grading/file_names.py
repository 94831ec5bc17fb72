"""Reads what the name of a submitted file says about its student, its lab and its kind."""

import re
from collections.abc import Iterable

from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import Course
from replication.lab.grading.platforms import split_words

DOCUMENTS = (
    *(".pdf", ".doc", ".docx", ".odt", ".rtf", ".pages", ".ppt", ".pptx", ".xls", ".xlsx"),
    *(".csv", ".txt", ".md", ".htm", ".html", ".png", ".jpg", ".jpeg", ".gif", ".heic"),
)
SOURCES = (".py", ".toml", ".lock")
ARCHIVES = (".zip", ".tar", ".tgz", ".tar.gz", ".tar.bz2", ".tar.xz")
# Other archives, and the unfinished downloads of Chrome, Firefox, Safari, Edge and Opera.
UNOPENED = (".7z", ".rar", ".crdownload", ".part", ".download", ".partial", ".opdownload")
_EXTENSIONS = re.compile(
    f"({'|'.join(map(re.escape, (*DOCUMENTS, *SOURCES, *ARCHIVES, *UNOPENED)))})+\\Z", re.IGNORECASE
)
_COPY_NUMBER = re.compile(r" ?\([0-9]{1,3}\)\Z")
_SAFARI_NUMBER = re.compile(r"-[0-9]{1,3}\Z")


def plain_stem(name: str) -> str:
    """Return ``name`` without the extensions that the grader knows. Ids can contain dots too."""
    return _EXTENSIONS.sub("", name)


def possible_ids(name: str, course: Course) -> list[str]:
    """Return the ids that a file would be named after, as "ID" or "ID-LAB", the longest first.

    "ada-2.zip" may belong to ada-2, or be the second download of ada. The last id has no number.
    """
    if (task := task_in_name(name, course)) is not None:
        return [task.student]
    stem = _COPY_NUMBER.sub("", plain_stem(name))
    return [*dict.fromkeys((stem, _SAFARI_NUMBER.sub("", stem)))]


def task_in_name(name: str, course: Course) -> Task | None:
    """Return the assignment in a name such as "ID-LAB (1).zip", which a download has."""
    stem = _COPY_NUMBER.sub("", plain_stem(name))
    for text in (stem, _SAFARI_NUMBER.sub("", stem)):
        for lab in course.labs:
            if (student := text.removesuffix(f"-{lab.name}")) != text:
                return Task(lab.name, student)
    return None


def comparable(text: str) -> str:
    """Return the words and numbers of ``text``, each between spaces.

    Case and punctuation are lost, because people and browsers change them in file names. One
    result contains another only as whole words, so "s1" is in "s1_final", but not in "s12".
    """
    return f" {' '.join(split_words(text)) or text} "


def find_mentioned(name: str, candidates: Iterable[str], course: Course) -> set[str]:
    """Return the ``comparable`` texts among ``candidates`` that occur in a file's name."""
    text = _COPY_NUMBER.sub("", plain_stem(name))
    for lab in course.labs:
        text = text.replace(lab.name, " ")
    words = comparable(text)
    return {candidate for candidate in candidates if candidate in words}

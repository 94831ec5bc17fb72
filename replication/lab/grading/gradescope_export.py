"""Reads who submitted each folder of a Gradescope export ("Export Submissions").

The export has a folder ``submission_NUMBER`` for each student or group. Its metadata maps each
folder's name to a record, whose keys are Ruby symbols.
"""

import re
from pathlib import Path

import msgspec
import yaml

from replication.errors import ConfigError
from replication.lab.grading.platforms import Person
from replication.plan.files import read_text

METADATA = "submission_metadata.yml"
_METADATA_BYTES_MAX = 1 << 30  # it has the autograder's output for every attempt of every student
# An export may have this marker between two records, without the "---" that YAML requires after it.
_DOCUMENT_END = re.compile(r"(?<![^\r\n])\.\.\.[ \t]*(?![^\r\n])")


class _Submitter(msgspec.Struct, rename=lambda name: f":{name}"):
    name: str = ""
    sid: str = ""  # the student id in the course's roster, which is optional
    email: str = ""


class _Record(msgspec.Struct, rename=lambda name: f":{name}"):
    submitters: list[_Submitter]


def read_submitters(path: Path) -> dict[str, Person]:
    """Return the submitter of each folder by its name; raise ConfigError if ``path`` is invalid.

    The members of a group count as one person, who has the ids of all of them.
    """
    text = _DOCUMENT_END.sub("---", read_text(path, _METADATA_BYTES_MAX))
    try:
        # This loader builds no objects, and keeps an id such as 007 as text.
        tables = [*filter(None, yaml.load_all(text, yaml.CBaseLoader))]
        documents = msgspec.convert(tables, list[dict[str, _Record]])
    except (yaml.YAMLError, msgspec.ValidationError) as error:
        problem = " ".join(str(error).split())
        raise ConfigError([f"{path} is invalid ({problem}); export it again"]) from None
    records: dict[str, _Record] = {}
    for document in documents:
        for folder, record in document.items():
            if records.setdefault(folder, record) != record:
                raise ConfigError([f"{path} lists {folder} twice, with different submitters"])
    if not records:
        raise ConfigError([f"{path} lists no submission; export it again"])
    people = {}
    for folder, record in records.items():
        if group := record.submitters:
            ids = ", ".join(member.sid or member.email or folder for member in group)
            names = ", ".join(member.name for member in group)
            aliases = [text for member in group for text in msgspec.structs.astuple(member)]
            people[folder] = Person("Gradescope", ids, names, tuple(aliases))
    return people

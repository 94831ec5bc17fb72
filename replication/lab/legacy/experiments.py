"""The built-in experiments, as earlier releases handed them out."""

from pathlib import Path

import msgspec

from replication.lab.definition.catalogue import Lab, Question, Task
from replication.lab.definition.courses import BUILT_IN
from replication.plan.load import split_variant

_TABLE = BUILT_IN / "06-table/table.toml"
_CHOOSE = BUILT_IN / "10-choose"
# Labs 6 and 10 both changed after each of these lock formats.
LAST_FORMATS_OF_HANDOUTS = (9, 10)
FIRST_FORMAT_OF_TODAYS_HANDOUTS = LAST_FORMATS_OF_HANDOUTS[-1] + 1


def other_handout_formats(lab: Lab, task: Task) -> list[int]:
    """Return the lock formats, besides the task's, whose sheet the student may have got.

    A ``course.zip`` has copies of the built-in labs, and may not say which release wrote it. A site
    shows today's sheet for earlier work too.
    """
    formats = []
    if task.course_folder and (_TABLE.parent in lab.folders or _CHOOSE in lab.folders):
        earlier = LAST_FORMATS_OF_HANDOUTS
        formats += [each for each in earlier if lab.set_in_format <= each < task.format]
    if _CHOOSE in lab.folders and task.format < FIRST_FORMAT_OF_TODAYS_HANDOUTS:
        formats.append(FIRST_FORMAT_OF_TODAYS_HANDOUTS)
    return formats


def question_as_released(question: Question, lock_format: int) -> Question | None:
    """Return ``question`` with the file that its student got, or None if that is today's.

    The question's scenario is a path. A course may have a copy of a built-in file.
    """
    name, variant = split_variant(question.scenario)
    path = Path(name)
    tables = [_earlier_table(each) for each in LAST_FORMATS_OF_HANDOUTS if lock_format <= each]
    if not (tables and path.name == _TABLE.name and path.is_file()):
        return None
    later = [table.read_bytes() for table in (*tables[1:], _TABLE) if table.is_file()]
    if path.read_bytes() not in later:
        return None
    scenario = f"{tables[0]}:{variant}" if variant else str(tables[0])
    return msgspec.structs.replace(question, scenario=scenario)


def _earlier_table(last_format: int) -> Path:
    return Path(__file__).with_name(f"table-{last_format}.toml")

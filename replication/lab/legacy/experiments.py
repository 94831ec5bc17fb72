"""The built-in experiments, as earlier releases handed them out."""

from pathlib import Path

import msgspec

from replication.lab.definition.catalogue import FORMAT, Lab, Question, Task
from replication.lab.definition.courses import BUILT_IN
from replication.lab.definition.earlier_questions import VARIANT_CHOICE_FORMAT
from replication.lab.legacy.regrading import release_of
from replication.plan.files import read_toml
from replication.plan.load import earlier_versions, find_scenario, split_variant

_TABLE = BUILT_IN / "06-table/table.toml"
_CHOOSE = BUILT_IN / "10-choose"
# Labs 6 and 10 both changed after each of these lock formats.
LAST_FORMATS_OF_HANDOUTS = (9, 10)
FIRST_FORMAT_OF_TODAYS_HANDOUTS = LAST_FORMATS_OF_HANDOUTS[-1] + 1
# From this lock format on, ``scenarios`` has every version of a built-in scenario.
FIRST_FORMAT_OF_KEPT_SCENARIOS = 10


def other_handout_formats(lab: Lab, task: Task) -> list[int]:
    """Return the lock formats, besides the task's, whose sheet the student may have got.

    A ``course.zip`` has copies of the built-in labs, and may not say which release wrote it. A site
    shows today's sheet for earlier work too.
    """
    formats = []
    if task.course_folder and (_TABLE.parent in lab.folders or _CHOOSE in lab.folders):
        earlier = LAST_FORMATS_OF_HANDOUTS
        formats += [each for each in earlier if lab.set_in_format <= each < task.format]
    if lab.earlier_twists_reason and task.format > VARIANT_CHOICE_FORMAT:
        formats.append(VARIANT_CHOICE_FORMAT)
    if _CHOOSE in lab.folders and task.format < FIRST_FORMAT_OF_TODAYS_HANDOUTS:
        formats.append(FIRST_FORMAT_OF_TODAYS_HANDOUTS)
    return formats


def question_as_released(question: Question, lock_format: int) -> Question | None:
    """Return ``question`` with the file that its student got, or None if that is today's.

    The question's scenario is the path of a lab's file, or the name of a built-in scenario.
    """
    name, variant = split_variant(question.scenario)
    if Path(name).is_file():
        path = _table_as_released(Path(name), lock_format)
    else:
        path = scenario_as_released(name, lock_format)
    if path is None:
        return None
    variants = [table["name"] for table in read_toml(path).get("variant", ())]
    if variant and variant not in variants:
        return None
    return msgspec.structs.replace(question, scenario=f"{path}:{variant}" if variant else str(path))


def scenario_as_released(name: str, lock_format: int) -> Path | None:
    """Return the file of a built-in scenario for ``lock_format``, or None if that is today's.

    The file of a release is kept only if the next release changed its runs.
    """
    if lock_format >= FORMAT:
        return None
    path = find_scenario(name)
    versions = earlier_versions(path.stem)
    if path in versions.values():
        return None
    for number in range(max(lock_format, FIRST_FORMAT_OF_KEPT_SCENARIOS), FORMAT):
        if earlier := versions.get(release_of(number).version):
            return earlier
    return None


def _table_as_released(path: Path, lock_format: int) -> Path | None:
    """Return the earlier scenario of lab 6 if ``path`` is a later one, or a course's copy of it."""
    tables = [_earlier_table(each) for each in LAST_FORMATS_OF_HANDOUTS if lock_format <= each]
    if not tables or path.name != _TABLE.name:
        return None
    later = [table.read_bytes() for table in (*tables[1:], _TABLE) if table.is_file()]
    return tables[0] if path.read_bytes() in later else None


def _earlier_table(last_format: int) -> Path:
    return Path(__file__).with_name(f"table-{last_format}.toml")

"""The labs and scenarios as a page shows them before Python has loaded."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from markdown_it import MarkdownIt

from replication.addons.browser.links import require_no_code
from replication.addons.browser.requests import SCENARIO, describe_task
from replication.addons.live.library import BUILT_IN_BACKENDS, InstalledScenarios
from replication.backends.registry import LIKE
from replication.errors import ConfigError
from replication.lab.definition.catalogue import FORMAT, Lab, Task, apply_twist
from replication.lab.definition.courses import Course
from replication.lab.definition.handout import COURSE_ZIP
from replication.lab.definition.releases import release_of
from replication.lab.definition.sheets import render_sheet
from replication.lab.grading.unpacking import FILE_BYTES_MAX
from replication.plan.files import read_text, read_toml
from replication.plan.load import find_scenario, list_scenarios, new_scenario
from replication.plan.resolution.model_settings import system_name
from replication.protocol import Family
from replication.version import describe_version

_MARKDOWN = MarkdownIt("commonmark", {"html": False}).enable("table")


def make_catalogue(course: Course, scenarios: Sequence[Path]) -> dict[str, Any]:
    """Describe the labs of ``course``, the built-in scenarios and those of the lecturer.

    Raises ConfigError for an invalid sheet, or a scenario that a browser cannot run.
    """
    files = {}
    for path in map(find_scenario, scenarios):
        if path.stem in files:
            raise ConfigError([f'{path}: another scenario is named "{path.stem}"; rename the file'])
        require_no_code(read_toml(path))
        InstalledScenarios().plan(str(path), ())
        files[path.stem] = path
    for scenario in list_scenarios():
        systems = [system_name(read_toml(scenario.path), family) for family in Family]
        if all(name in BUILT_IN_BACKENDS or name.startswith(LIKE) for name in systems):
            files.setdefault(scenario.name, scenario.path)
    return {
        "version": describe_version(),
        "course": course.code or "",
        "title": course.title,
        "courseZip": "" if course.is_built_in else COURSE_ZIP,
        "lockFormat": FORMAT,
        "earlierReleases": {number: release_of(number).version for number in range(1, FORMAT)},
        "fileBytesMax": FILE_BYTES_MAX,
        "labs": [_describe_lab(lab, course.code or "") for lab in course.labs],
        "scenarios": [_describe_scenario(path) for path in files.values()],
        "template": new_scenario(Path(SCENARIO)),
    }


def _describe_lab(lab: Lab, course: str) -> dict[str, Any]:
    task = Task(lab.name, course=course)
    assigned = task.assigned(lab)
    variants = [lab, *(apply_twist(lab, twist) for twist in lab.twist)]
    return {
        "name": lab.name,
        "number": lab.number,
        "title": lab.title,
        "lesson": lab.lesson,
        "hours": lab.hours,
        "side": lab.side,
        "liveScenario": lab.watched_scenario,
        # By the name of the twist. An experiment gets its twist from the student's id.
        "sheets": {
            variant.applied_twist.name if variant.applied_twist else "": _MARKDOWN.render(
                render_sheet(variant, browser=True)
            )
            for variant in (variants if lab.is_experiment else [assigned])
        },
        "files": {name: assigned.starter_text(name) for name in lab.files},
        **describe_task(lab, task),
        # These depend on the student.
        **({"seed": None, "twist": None} if lab.is_experiment else {"seed": None}),
    }


def _describe_scenario(path: Path) -> dict[str, Any]:
    tables = read_toml(path)
    return {
        "name": path.stem,
        "title": tables.get("title", path.stem),
        "question": tables.get("question", ""),
        "isLesson": "moment" in tables,
        "text": read_text(path),
    }

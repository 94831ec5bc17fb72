"""Questions on a choice: the student names a side and a variant, and reports their results."""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from replication.lab.definition.catalogue import Lab, Question
from replication.plan.files import read_toml
from replication.plan.load import find_scenario, split_variant
from replication.plan.units import format_for_message
from replication.protocol import Family
from replication.wording.phrases import join_names
from replication.wording.suggestions import same_name


def chosen_side(answer: object) -> str:
    """Return the text with which an answer names a side. It may be no ``Family``."""
    return str(answer.get("side") if isinstance(answer, dict) else answer).strip().casefold()


def as_chosen(
    questions: Sequence[Question], answers: Mapping[str, Any], lab: Lab
) -> list[Question]:
    """Return the questions of a part, each about the run that the student's choice selects.

    Raises ValueError if the answers do not name one of the scenario's variants.
    """
    chosen: dict[str, str] = {}
    asked = []
    for question in questions:
        if question.needs:
            side = chosen_side(answers.get(question.name))
            chosen = {"scenario": chosen_scenario(question, answers, lab)}
            if side in [*Family]:
                chosen["side"] = side
        follows_choice = question.needs or question.of_choice
        asked.append(msgspec.structs.replace(question, **chosen) if follows_choice else question)
    return asked


def chosen_scenario(question: Question, answers: Mapping[str, Any], lab: Lab) -> str:
    """Return the question's scenario with the student's variant; raise ValueError if invalid."""
    key = question.variant_answer
    if not key:
        return question.scenario
    name = split_variant(question.scenario)[0]
    tables = read_toml(find_scenario(lab.find(name) or name)).get("variant", ())
    variants = [str(table.get("name")) for table in tables]
    answer = str(answers.get(key, "")).strip()
    if variant := same_name(answer, variants):
        return f"{name}:{variant}"
    expected = join_names([f'"{each}"' for each in variants], None, "or")
    given = f"is {format_for_message(answer)}" if answer else "has no answer yet"
    raise ValueError(f"{key} {given}, expected {expected}")

"""Finds the answers that are missing or unreadable, without running a scenario."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from replication.errors import ConfigError
from replication.lab.definition.catalogue import ANSWERS, Lab, Part, Question
from replication.lab.definition.student_toml import read_student_toml
from replication.lab.questions.answers import check_form, is_blank
from replication.lab.questions.choices import chosen_scenario
from replication.wording.phrases import join_names, pluralize

NAMES_MAX = 5


class Unanswered(NamedTuple):
    """The keys of the answers that can earn no points, whatever the right answers are."""

    missing: list[str]
    unreadable: list[str]
    is_file_readable: bool = True

    def describe(self) -> str:
        """Return one or two sentences for the student, or "" if all answers are well-formed."""
        if not self.is_file_readable and self.unreadable:
            answers = pluralize(len(self.unreadable), "answer")
            return f"{ANSWERS} cannot be read, so {answers} cannot be graded."
        sentences = []
        for keys, problem in ((self.missing, "missing"), (self.unreadable, "unreadable")):
            if keys:
                answers = pluralize(len(keys), "answer is", "answers are")
                sentences.append(f"{answers} {problem}: {join_names(keys, NAMES_MAX)}.")
        return " ".join(sentences)


def find_unanswered(parts: Sequence[Part], lab: Lab, folder: Path) -> Unanswered:
    """Check the form of each answer to ``parts`` of ``lab`` in the student's ``folder``.

    Private parts are left out, because a student's copy of the course lacks their questions.
    """
    questions = [question for part in parts if not part.private for question in part.question]
    keys = [key for question in questions for key in _keys(question)]
    try:
        answers = read_student_toml(folder / ANSWERS)
    except ConfigError:
        return Unanswered([], keys, is_file_readable=False)
    missing = [key for key in keys if is_blank(answers.get(key))]
    unreadable = []
    for question in questions:
        if check_form(question, answers):
            unreadable.append(question.name)
        if not _names_a_variant(question, answers, lab):
            unreadable.append(question.variant_answer)
    return Unanswered(missing, [key for key in unreadable if key not in missing])


def _keys(question: Question) -> list[str]:
    return [key for key in (question.name, question.variant_answer) if key]


def _names_a_variant(question: Question, answers: Mapping[str, Any], lab: Lab) -> bool:
    """Return False if the question asks for a variant, and the answer names none."""
    try:
        chosen_scenario(question, answers, lab)
    except ValueError:
        return False
    return True

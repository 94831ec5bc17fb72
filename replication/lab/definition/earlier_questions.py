"""Keeps the questions of a built-in lab that a course's own files were written for."""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

VARIANT_CHOICE_FORMAT = 11  # the first lock format in which lab 10 asks for a kind of write
_VARIANT_KEY = "choice-write"


class _EarlierTwist(NamedTuple):
    scenario: str
    task: str
    hint: str


# The twists of lab 10 before ``VARIANT_CHOICE_FORMAT``. Its lab.toml still has their questions.
_EARLIER_TWISTS = {
    "seats": _EarlierTwist(
        "leader-crash",
        """\
Your service sells seats on a plane. A seat must never be sold twice. When a machine
crashes, buyers can wait for two seconds. Simulate that crash:

    replication simulate leader-crash:blind-writes --seed {seed}""",
        "What does a client see if it reads a seat just after another client has bought it?",
    ),
    "carts": _EarlierTwist(
        "majority-lost",
        """\
Your service stores shopping carts. A customer who cannot add an item shops elsewhere, so
most writes must succeed even while three of five machines are down. It is acceptable if a removed
item occasionally reappears. Simulate that failure, and read the variant "available":

    replication simulate majority-lost --seed {seed}""",
        "How many machines does a write wait for? Can a fallback node replace one that is down?",
    ),
}


def keep_questions_of(tables: dict[str, Any], answers: str) -> None:
    """Undo the changes to a built-in lab's questions that a course's own ``answers`` lack."""
    names = _words(answers)
    for part in (part for part in tables["part"] if "question" in part):
        kept = [each for each in part["question"] if "since" not in each or each["name"] in names]
        part["question"] = [each | {"until": 0} if each["name"] in names else each for each in kept]


def keep_twists_of(tables: dict[str, Any], changes: Mapping[str, Any], answers: str | None) -> str:
    """Restore the earlier twists of lab 10 if a course was written for them; return why, or "".

    ``tables`` are those of the built-in lab. ``changes`` are those of the course's lab.toml, and
    ``answers`` is the text of the course's own answers file, if it has one.
    """
    if answers is not None and _VARIANT_KEY in _words(answers):
        return ""
    own_twists = changes.get("twist")
    reason = ""
    for twist in tables.get("twist", ()):
        if (earlier := _EARLIER_TWISTS.get(twist["name"])) is None:
            continue
        own_text = _own_text(own_twists, twist["name"])
        if f"{twist['name']}.toml" in own_text or own_twists == []:
            continue
        if answers is not None:
            reason = f"its answers.toml has no {_VARIANT_KEY}"
        elif earlier.scenario in own_text:
            reason = f'its twist "{twist["name"]}" names the scenario {earlier.scenario}'
        else:
            continue
        _restore_twist(twist, earlier)
    return reason


def _own_text(twists: object, name: str) -> str:
    """Return all that a course says about the twist ``name``. Its tables are not validated yet."""
    tables = twists if isinstance(twists, list) else []
    return "".join(str(each) for each in tables if isinstance(each, dict) and name in each.values())


def _restore_twist(twist: dict[str, Any], earlier: _EarlierTwist) -> None:
    """Ask the earlier questions again. A lock whose release handed out the new ones keeps those."""
    part = twist["part"]
    twist["task"], part["hint"] = earlier.task, earlier.hint
    questions = []
    for question in part["question"]:
        if question.get("since") == VARIANT_CHOICE_FORMAT:
            questions.append(question | {"until": VARIANT_CHOICE_FORMAT})
            continue
        questions.append(question)
        if question.get("until") == VARIANT_CHOICE_FORMAT - 1:
            questions.append(question | {"since": VARIANT_CHOICE_FORMAT + 1, "until": 0})
    part["question"] = questions


def _words(text: str) -> list[str]:
    return re.findall(r"[\w-]+", text)

"""Generates small list-append histories as text, valid or corrupted, in many spellings."""

import json
import re
from random import Random
from typing import Any

from replication.checker.formats.edn import Keyword, to_edn

Event = dict[str, Any]
_KEYS = (
    (0, 1, 2),
    (7, 123456789012, -3),
    ("x", "y", "z"),
    ("k1", "k10", "k"),
    (1, "k1", "a1b"),
)
_ERRORS = (
    Keyword("timeout"),
    [Keyword("conflict"), "error 40001: rows 1 2 007"],
    'expected "[:r 1 nil]"\n',
    {"code": 5, "retry": True, "value": [[Keyword("append"), 1, 2]]},
    ":value [[:append 0 1]]",
)
_NOISE = (*'[]{}",:; 01-\n\\#', "nil", "true", "1.0", " 5", ":w", "é", "\f", "#_", "9" * 19)


def random_history(rng: Random) -> tuple[str, bool]:
    """Return the text of a history, and whether it may have been corrupted."""
    events = valid_events(rng)
    corruptions = rng.choice((0, 0, 1, 1, 1, 2))
    for _ in range(corruptions):
        rng.choice((_corrupt_read, _corrupt_read, _corrupt_action, _corrupt_event))(rng, events)
    text = render(rng, events)
    has_noise = rng.random() < 0.15
    if has_noise:
        token = rng.choice([*re.finditer(r"\w+|.", text, re.DOTALL)])
        end = rng.choice(token.span())
        text = text[: token.start()] + rng.choice(("", *_NOISE)) + text[end:]
    return text, bool(corruptions) or has_noise


def valid_events(rng: Random) -> list[Event]:
    """Return the events of concurrent clients whose transactions take effect atomically."""
    keys = [Keyword(key) if isinstance(key, str) else key for key in rng.choice(_KEYS)]
    keys = keys[: rng.randint(1, 3)]
    lists: dict[Any, list[int]] = {key: [] for key in keys}
    element = dict.fromkeys(keys, rng.choice((0, 0, 0, -3, 125, 1 << 40)))
    processes = [*range(rng.randint(1, 4))]
    pending: dict[int, tuple[list[Any], str]] = {}
    events: list[Event] = []

    def record(kind: str, process: Any, value: Any, function: str = "txn") -> None:
        value = [[*action] for action in value] if function == "txn" else value
        events.append(
            {"type": Keyword(kind), "f": Keyword(function), "process": process, "value": value}
        )

    for _ in range(rng.randint(8, 36)):
        client = rng.randrange(len(processes))
        actions, outcome = pending.pop(client, (None, ""))
        if actions is None:
            actions = []
            for key in rng.choices(keys, k=rng.choice((0, 1, 1, 1, 2, 2, 2, 3, 3, 5))):
                element[key] += 1
                append, read = [Keyword("append"), key, element[key]], [Keyword("r"), key, None]
                actions.append(rng.choice((append, read)))
            record("invoke", processes[client], actions)
            pending[client] = actions, ""
        elif not outcome:
            outcome = rng.choices(("ok", "fail", "info"), (8, 1, 1))[0]
            takes_effect = outcome == "ok" or (outcome == "info" and rng.random() < 0.5)
            for action in actions if takes_effect else ():
                if action[0] == "append":
                    lists[action[1]].append(action[2])
                elif outcome == "ok":
                    action[2] = [*lists[action[1]]] or rng.choice((None, []))
            pending[client] = actions, outcome
        else:
            record(outcome, processes[client], actions)
            if rng.random() < (0.02 if outcome == "ok" else 0.6):
                events[-1]["error"] = rng.choice(_ERRORS)
            processes[client] += 10 * (outcome == "info")
        if rng.random() < 0.02:
            record("info", Keyword("nemesis"), rng.choice((None, {"n1": ["n2"]}, True)), "start")
    return events


def render(rng: Random, events: list[Event]) -> str:
    """Return the events as EDN or JSON, with a random choice of fields and punctuation."""
    names = ["type", "value", "process", "error"]
    names += [name for name in ("f", "time", "index") if rng.random() < 0.85]
    names += [name for name in ("node", "exception") if rng.random() < 0.15]
    rng.shuffle(names)
    start, step = rng.choice(((0, 1), (-1, 0), (99_999_990, 3), (1_700_000_000 * 10**9, 10**8)))
    records = []
    for index, event in enumerate(events):
        if rng.random() < 0.05:
            rng.shuffle(names)
        full = {"time": start + step * (index + event.get("skew", 0)), "index": index, **event}
        full |= {"node": f"n{index % 3}", "exception": None}
        records.append({name: full[name] for name in names if name in full})
    newline = rng.choice(("\n", "\n", "\r\n", "\n\n"))
    if rng.random() < 0.3:
        separators = rng.choice(((",", ":"), (", ", ": ")))
        lines = [json.dumps(record, separators=separators) for record in records]
        return rng.choice((newline.join(lines), "[" + f",{newline}".join(lines) + "]\n"))
    tag, comma = rng.choice(("", "", "#jepsen.history.Op")), rng.choice((", :", ", :", " :"))
    lines = [tag + to_edn(record).replace(", :", comma) for record in records]
    return newline.join(lines) + rng.choice(("", newline))


def _acknowledged_actions(events: list[Event]) -> list[list[Any]]:
    return [action for event in events if event["type"] == "ok" for action in event["value"]]


def _corrupt_read(rng: Random, events: list[Event]) -> None:
    reads = [action for action in _acknowledged_actions(events) if action[0] == "r"]
    if not reads:
        return
    read = rng.choice(reads)
    seen = read[2] if isinstance(read[2], list) else []
    appended = [
        action[2]
        for event in events
        if event["type"] == "invoke" and event["f"] == "txn"
        for action in event["value"]
        if action[:2] == ["append", read[1]]
    ]
    at = rng.randint(0, len(seen))
    other = rng.choice([*appended, *appended, 99])
    unseen = [element for element in appended if element not in seen]
    read[2] = rng.choice(
        (
            seen[:at],
            seen[:-1],
            seen[:at] + seen[at + 1 :],
            [*seen, *unseen[:1]],
            [*seen[:at], other, *seen[at:]],
            rng.sample(seen, len(seen)),
            rng.choice(reads)[2],
        )
    )


def _corrupt_action(rng: Random, events: list[Event]) -> None:
    actions = _acknowledged_actions(events)
    if actions:
        action, other = rng.choice(actions), rng.choice(actions)
        part = rng.choice((slice(1, 2), slice(2, 3), slice(0, 3), slice(0, 3)))
        replaced = action[part]
        action[part] = other[part]
        if rng.random() < 0.5:
            other[part] = replaced


def _corrupt_event(rng: Random, events: list[Event]) -> None:
    at = rng.choice([at for at, event in enumerate(events) if event["f"] == "txn"])
    match rng.randrange(6):
        case 0 | 1 if events[at]["type"] != "invoke":
            events[at]["type"] = Keyword(rng.choice(("ok", "fail", "info")))
        case 2:
            events[at]["skew"] = -3
        case 3:
            events[at]["process"] = rng.randrange(3)
        case _:
            events.insert(rng.randrange(len(events)), events.pop(at))

"""Reads a history file from any tool, detects its format and checks it."""

import gc
import json
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from difflib import get_close_matches
from pathlib import Path

from replication.analysis.findings import Finding
from replication.analysis.linearizability.models import MODELS
from replication.analysis.linearizability.search import Budget
from replication.analysis.objects.calls import Calls
from replication.analysis.objects.checker import judge_calls
from replication.analysis.objects.levels import LEVELS, LINEARIZABLE
from replication.analysis.objects.model_inference import models_for
from replication.analysis.objects.registers import held_before
from replication.analysis.objects.values import in_words
from replication.analysis.transactions.bank import Transfers
from replication.analysis.transactions.history import Transactions
from replication.analysis.transactions.isolation import LEVELS as ISOLATION_LEVELS
from replication.analysis.transactions.isolation import Level
from replication.errors import ConfigError
from replication.formats import event_lines, json_text, logs, tables
from replication.formats.edn import Reader
from replication.formats.events import EDN, JSON, Fields, Records, is_event, paired
from replication.formats.semantics import understand
from replication.formats.sources import find_source
from replication.formats.transactions import find_transactions, judge_isolation

EXPECTED = (
    "expected a history: this tool's JSON Lines, EDN, a Jepsen log, JSON events, or a table with "
    "one row per operation"
)
ISOLATION = tuple(level.option for level in ISOLATION_LEVELS)
_START_CHARACTERS = 4_096
# Model names of other checkers, mapped to ours.
_ELSEWHERE = {
    **dict.fromkeys(("rw-register", "list-append", "txn", "transactions"), "multi-register"),
    **dict.fromkeys(("lock", "reentrant-mutex"), "mutex"),
    **dict.fromkeys(("list", "log"), "append"),
    **dict.fromkeys(("g-set", "set-full"), "set"),
    **dict.fromkeys(("g-counter", "pn-counter"), "counter"),
}
UNKNOWN_START = "unknown"  # infer initial values from the first reads
_STEPS_MAX = 20_000_000  # about a minute


def is_our_own(start: bytes) -> bool:
    """Return whether a file that begins with ``start`` is in the format of ``write_history``."""
    head = start.lstrip()[:200]
    return head.startswith(b"{") and re.search(rb'"type":\s*"(header|operation)"', head) is not None


def parse_history(text: str, place: str) -> Calls:
    """Return the calls of a history from another tool.

    Raises ConfigError with the line, the column and the expected input.
    """
    first_line = re.search(r"\S.*", text)
    if first_line is None:
        raise _empty(place)
    start = text[first_line.start() : first_line.start() + _START_CHARACTERS]
    if re.match(r'\{\s*"[^"]*"\s*:|\[\s*\{\s*"[^"]*"\s*:|\[\s*\]', start):

        def from_json() -> Iterator[tuple[int, object]]:
            for line, record in json_text.records(text, place):
                inner = _inside(record)
                several = len(inner) > 1 and json_text.is_one_line(text)
                yield from ((line + index * several, item) for index, item in enumerate(inner))

        first = next(from_json(), (1, None))[1]
        if tables.is_operation(first) and not is_event(first, JSON):
            history = understand(tables.read_records(from_json(), place), place)
        else:
            history = _from_events(from_json, place, JSON)
        if json_text.is_one_line(text):
            history.notes.append("the file is a single line, so line numbers refer to events")
        return history
    if start[0] in "{[(#;" and (start[0] != "#" or tables.find_header(text) is None):
        return _from_edn(text, place)
    if logs.is_log(text):
        history = paired(lambda: logs.records(text, place), place, JSON, recorders=1)
        return understand(history, place, refusals=logs.is_porcupines(text))
    if tables.find_header(text) is not None:
        return understand(tables.read_csv(text, place), place)
    if len(re.findall(r"[,;\t|]", first_line[0])) > 2:
        message = "the first line must name the columns, such as client,op,key,value,start,end"
        raise ConfigError([f"{place}:1: {message}"])
    raise ConfigError([f"{place}:1: column 1: found {first_line[0][:40]!r}, {EXPECTED}"])


def _from_edn(text: str, place: str) -> Calls:
    try:
        return _from_events(lambda: event_lines.events(text, place), place, EDN)
    except event_lines.NotLinesError:
        return _from_events(lambda: Reader(text, place).records(), place, EDN)


def _empty(place: str) -> ConfigError:
    return ConfigError([f"{place}: the file is empty, {EXPECTED}"])


def _inside(record: object) -> Sequence[object]:
    """Unwrap an object such as {"history": [...]}; return any other record on its own."""
    if isinstance(record, dict) and len(record) == 1:
        (inner,) = record.values()
        if isinstance(inner, list) and all(isinstance(item, dict) for item in inner):
            return inner
    return (record,)


def _from_events(records: Records, place: str, fields: Fields) -> Calls:
    return understand(paired(records, place, fields), place)


def judge_file(
    path: Path,
    *,
    model: str | None = None,
    initial: str | None = None,
    steps: int | None = None,
    level: str | None = None,
) -> Finding:
    """Check whether the history in a file is linearizable, whichever tool recorded it.

    ``level`` selects another guarantee: one of ``objects.levels``, or an isolation level.
    Transactions are checked for isolation unless ``model`` is given.

    ``path`` may be a Jepsen run directory, a gzip file, or "-" for standard input. ``initial`` is
    JSON, a plain string, or "unknown". The search stops after ``steps`` steps with the verdict
    unknown, so a file gets the same verdict on any machine. Raises ConfigError with the line and
    column of invalid input.
    """
    model = None if model is None else _known_model(model)
    budget = Budget(steps or _STEPS_MAX)
    source = find_source(path)
    with source.stream() as stream:
        ours = is_our_own(stream.read(_START_CHARACTERS))
    if ours:
        if model not in (None, "register", "cas-register") or initial is not None:
            message = "is a native history of registers: omit --model and --initial"
            raise ConfigError([f"{source.place} {message}"])
        if level not in (None, LINEARIZABLE):
            message = "is a native history: for weaker levels, check its run instead of the file"
            raise ConfigError([f"{source.place} {message}"])
        # Imported lazily: histories of other tools don't need the checkers for our own runs.
        from replication.formats.json_lines import judge_lines

        return judge_lines(source.lines, source.place, budget)
    text = source.text()
    if not text.strip():
        raise _empty(source.place)
    with _many_objects():
        return _judge_text(text, source.place, model, initial, budget, level)


@contextmanager
def _many_objects() -> Iterator[None]:
    """Pause garbage collection: there are no cycles, and it would take a fifth of the time."""
    gc_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if gc_enabled:
            gc.enable()


def _judge_text(
    text: str,
    place: str,
    model: str | None,
    initial: str | None,
    budget: Budget,
    level: str | None,
) -> Finding:
    history = find_transactions(text, place, parse_history) if model is None else None
    if isinstance(history, Transactions | Transfers):
        isolation = None if level is None else Level.of(_known_level(level, ISOLATION))
        start = None if initial in (None, UNKNOWN_START) else _initial(initial)
        finding = judge_isolation(history, isolation, start)
        if level is not None or "repeated" not in finding.counts:
            return finding
        # Values repeat, but a short history can still be checked as one multi-register object.
        history = None
    history = history or parse_history(text, place)
    guarantee = _known_level(level or LINEARIZABLE, LEVELS)
    try:
        start = _begun_with(history, initial)
        return judge_calls(history, model, start, budget, level=guarantee)
    except ConfigError as error:
        raise ConfigError([f"{place}: {problem}" for problem in error.problems]) from None


def _known_level(name: str, levels: Sequence[str]) -> str:
    if name not in levels:
        kind = "transactions" if levels is ISOLATION else "single operations"
        raise ConfigError(
            [f"--level {name} does not apply to {kind}, expected one of {', '.join(levels)}"]
        )
    return name


def _begun_with(history: Calls, initial: str | None) -> object:
    """Return the initial value: from ``initial``, else the format, else the first reads."""
    if initial not in (None, UNKNOWN_START):
        return _initial(initial)
    if history.start is not None or not models_for(history.calls)[0].endswith("register"):
        return history.start
    inferred = held_before(history.calls)
    if not inferred or (initial is None and not {*inferred.values()} <= {0, ""}):
        if inferred:
            key, value = next(iter(inferred.items()))
            of = "" if key is None else f" from {in_words(key)}"
            history.notes.append(
                f"{in_words(value)} was read{of} before anything was written: if it is the initial "
                f"value, add --initial {UNKNOWN_START}"
            )
        return None
    values = {*inferred.values()}
    if len(values) == 1:
        message = f"{in_words(next(iter(values)))} was read before anything was written"
        history.notes.append(f"{message}, so it is assumed to be the initial value")
        return next(iter(values))
    history.notes.append(
        f"the first value read is assumed to be initial for {len(inferred):,} keys"
    )
    return dict(inferred)


def _known_model(name: str) -> str:
    """Return the canonical name of a model. Raises ConfigError with a hint if it is unknown."""
    if name.lower() in MODELS:
        return name.lower()
    close = _ELSEWHERE.get(name.lower()) or next(
        iter(get_close_matches(name.lower(), MODELS, 1)), ""
    )
    hint = f"did you mean {close!r}?" if close else f"expected one of {', '.join(MODELS)}"
    raise ConfigError([f"there is no model {name!r}; {hint}"])


def _initial(text: str | None) -> object:
    try:
        return json.loads(text or "null")
    except ValueError:
        return text

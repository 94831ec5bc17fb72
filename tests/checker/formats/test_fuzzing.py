"""Any history file gets a verdict or an error message, never a traceback."""

import gzip
from pathlib import Path
from random import Random
from typing import Any

import pytest

from replication.checker.formats.columns import ROLES
from replication.checker.formats.edn import EdnReader
from replication.checker.formats.loader import ISOLATION, check_file
from replication.checker.formats.names import NAMES
from replication.checker.linearizability.models import MODELS
from replication.checker.objects.levels import LEVELS
from replication.errors import ConfigError
from tests.support import history_files, list_append_files, random_tables
from tests.support.parser_fuzzing import mutate_bytes, mutate_text, run_cases

EDN_WORDS = (
    *(f":{name}" for name in (*NAMES, "invoke", "ok", "fail", "info", "nemesis", "r", "w")),
    *(":type", ":f", ":value", ":process", ":time", ":key", ":error", ":from", ":to", ":amount"),
    *("#_", "^", "#{", "#{1 2}", "#inst", "##NaN", "\\a", "1N", "1.5M", "1/2", "{:a 1}", '"a"'),
    *("[1 2]", "[nil nil]", "[1 [2 3]]", "[[:r 1 nil]]", "[[:append 1 [2]]]", "{0 5, 1 5}"),
)
TABLE_WORDS = (
    *NAMES,
    *(name for names in ROLES.values() for name in names[:3]),
    *("invoke", "fail", "timeout", "404", "start_ms", "#c1", "# note", "[1]", '"[1, 2]"', '"a"'),
    *("2024-02-30T25:00:00", "0001-01-01T00:00:00+23:59", "9999-12-31 23:59:59", "12:00:00", "5ms"),
    *('{"a": 1}', '"[[""r"", 1, null]]"', '[["w", 1, [2]]]', '"1,5"', "1 000"),
)
SCALARS = {"nil": None, "true": True, "-7": -7, "12N": 12, "2.5": 2.5, "1e3": 1e3, ":a/b": ":a/b"}
SCALARS |= {'""': "", r'"a\"; [\n"': 'a"; [\n', "\\x": "x", "##Inf": "##Inf", "a#b": "a#b"}


def random_form(rng: Random, depth: int = 3) -> tuple[str, Any]:
    """Return the text of a random EDN value, and what the parser must return for it."""
    kind = rng.choice(("scalar", "[", "(", "{", "#{")) if depth else "scalar"
    if kind == "scalar":
        return rng.choice([*SCALARS.items()])
    forms = [random_form(rng, 0 if kind == "#{" else depth - 1) for _ in range(rng.randrange(4))]
    value: Any = (frozenset if kind == "#{" else tuple)(item for _, item in forms)
    texts = [text for text, _ in forms]
    if kind == "{":
        value = {f":k{index}": item for index, item in enumerate(value)}
        texts = [part for pair in zip(value, texts, strict=True) for part in pair]
    gaps = (" ", " ", " ", ", ", "\n", " ; [\n", " #_ [1] ", " #_ x ", " #my/tag ", " ^:meta ")
    body = "".join(rng.choice(gaps) + text for text in texts)
    return kind + body + {"[": "]", "(": ")"}.get(kind, "}"), value


def random_events(rng: Random) -> str:
    """Return well-paired events with arbitrary operations and values."""
    names, lines = rng.sample(NAMES, 2), []
    for process in range(rng.randint(1, 5)):
        name = rng.choice(("read", *names))
        for kind in ("invoke", rng.choice(("ok", "ok", "fail", "info"))):
            value = rng.choice(("nil", "1", rng.choice(EDN_WORDS[-6:]), random_form(rng, 2)[0]))
            lines.append(f"{{:process {process}, :type :{kind}, :f :{name}, :value {value}}}\n")
    return "".join(lines)


def check(rng: Random, path: Path, text: str, options: dict[str, Any]) -> str:
    """Check ``text``, sometimes in a damaged encoding; return the verdict or "refused"."""
    data = text.encode("utf-16" if rng.random() < 0.02 else "utf-8")
    if rng.random() < 0.03:
        data = gzip.compress(data, mtime=0)
    path.write_bytes(mutate_bytes(rng, data) if rng.random() < 0.08 else data)
    if rng.random() < 0.1:
        options["model"] = rng.choice([*MODELS])
    if rng.random() < 0.1:
        options["level"] = rng.choice((*LEVELS, *ISOLATION))
    try:
        return check_file(path, steps=2_000, fast_path=rng.random() < 0.5, **options).verdict.value
    except ConfigError:
        return "refused"


def test_the_edn_reader_returns_the_value_of_a_random_form() -> None:
    for seed in range(100, 130):
        text, value = random_form(Random(seed))
        assert EdnReader(text, "h").first_form() == value


@pytest.mark.long
@pytest.mark.filterwarnings("error")
def test_edn_parser(tmp_path: Path) -> None:
    def case(rng: Random) -> str:
        text, value = random_form(rng)
        assert EdnReader(text, "h").first_form() == value
        match rng.randrange(3):
            case 0:
                kind = rng.choice(history_files.TRANSACTION_KINDS)
                text = history_files.as_edn(history_files.random_case(rng, kind))
            case 1:
                text = list_append_files.random_history(rng)[0]
            case _:
                text = random_events(rng)
        text = mutate_text(rng, text, EDN_WORDS) if rng.random() < 0.85 else text
        return check(rng, tmp_path / "history", text, {})

    assert {"valid", "violated", "refused"} <= set(run_cases(case, 100))


@pytest.mark.long
@pytest.mark.filterwarnings("error")
def test_table_parser(tmp_path: Path) -> None:
    def case(rng: Random) -> str:
        options: dict[str, Any] = {}
        if rng.random() < 0.75:
            data, options = random_tables.random_table(rng)
            text = data.decode()
        else:
            render = rng.choice((history_files.as_csv, history_files.as_json_lines))
            text = render(history_files.random_case(rng))
        return check(rng, tmp_path / "history", mutate_text(rng, text, TABLE_WORDS), options)

    assert {"valid", "violated", "refused"} <= set(run_cases(case, 80))

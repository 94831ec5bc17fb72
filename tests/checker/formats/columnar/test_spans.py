"""Parsing many pieces of text at once agrees with parsing each in Python."""

import re
from random import Random

import numpy as np
import pytest

from replication.checker.formats.columnar import spans
from replication.checker.formats.columnar.spans import (
    Buffer,
    Spans,
    UnsupportedInputError,
    number_texts,
    parse_digits,
    parse_integers,
)


def lines(texts: list[str]) -> Spans:
    return Buffer("".join(f"{text}\n" for text in texts).encode()).lines()


def test_integers_are_parsed_and_everything_else_is_rejected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(spans, "_CHUNK", 100)
    rng = Random(1)
    alphabet = "0123456789" * 12 + "-/: .eé"
    texts = ["".join(rng.choices(alphabet, k=rng.randrange(22))) for _ in range(2_000)]
    texts += ["0", "-0", "-", "-1", "00", "9" * 18, str(10**18), str(2**63 - 2), str(2**63 - 1)]
    for parse, pattern, limit in (
        (parse_digits, r"\d{1,19}", 2**63 - 1),
        (parse_integers, r"0|-?[1-9]\d*", 10**18),
    ):
        numbers, valid = parse(lines(texts))
        accepted = [bool(re.fullmatch(pattern, text)) and abs(int(text)) < limit for text in texts]
        assert valid.tolist() == accepted
        assert numbers[valid].tolist() == [int(text) for text in np.array(texts)[valid]]


@pytest.mark.parametrize("longest", [8, 30])
def test_exactly_the_equal_texts_get_the_same_number(longest: int) -> None:
    rng = Random(2)
    texts = ["".join(rng.choices("aaaab", k=rng.randint(0, longest))) for _ in range(1_000)]
    numbers, distinct = number_texts(lines(texts))
    assert len(distinct) == len({*texts})
    assert [distinct.text(number) for number in numbers] == texts


def test_a_hash_collision_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(spans, "_HASH_FACTOR", np.uint64(0))
    with pytest.raises(UnsupportedInputError):
        number_texts(lines(["aaaaaaaa-1", "bbbbbbbb-1"]))

"""Splitting lines into shapes and numbers."""

import numpy as np
import pytest

from replication.checker.formats.columnar import transaction_shapes as shapes


def test_a_run_of_numbers_becomes_one_zero() -> None:
    split = shapes.split_block(b"7 [:r 12 [1 20 3]]\n\n:k9 4  5\n", shapes.EDN)
    assert split.shapes == [b"0 [:r 0 [0]]", b"", b":k0  0"]
    assert split.numbers.tolist() == [7, 12, 1, 20, 3, 9, 4, 5]
    assert split.run_first.tolist() == [0, 1, 2, 5, 7, 8]


def test_numbers_of_every_length_are_exact() -> None:
    numbers = [int("1234567890987654321"[:length]) for length in range(1, 20)]
    numbers += [0, 10**8 - 1, 10**8, 10**16 - 1, 10**16, (1 << 63) - 1]
    split = shapes.split_block(f"{numbers}\n".encode(), shapes.JSON)
    assert split.shapes == [b"[0]"]
    assert split.numbers.tolist() == numbers


@pytest.mark.parametrize("number", ["00", "012", str(1 << 63), str((1 << 64) + 1), "1" + "0" * 40])
def test_number_with_leading_zeros_or_too_many_bits_is_invalid(number: str) -> None:
    split = shapes.split_block(f"{number}\n".encode(), shapes.EDN)
    assert split.numbers.tolist() == [shapes.INVALID_NUMBER]


@pytest.mark.parametrize(
    ("shape", "role"),
    [
        (b"{:type :ok, :f :txn, :value [[:r 0 [0]] [:append :x 0]], :process 0}", shapes.OK),
        (b"{:index 0 :time -0 :process 0 :value [[:append :k0]] :type :invoke}\r", shapes.INVOKE),
        (b'{:type :fail, :value [[:r 0 nil]], :process 0, :error [:a "b 0"]}', shapes.FAIL),
        (b'{"type":"info","value":[["append","k0",0],["r",0,null]],"process": 0},', shapes.INFO),
        (b'{:type :ok, :error ":value [[:r 0 []]]", :value [], :process 0}', shapes.IRREGULAR),
        (b"{:type :ok, :type :fail, :value [[:r 0 nil]], :process 0}", shapes.IRREGULAR),
    ],
)
def test_only_unambiguous_lines_are_decoded_in_bulk(shape: bytes, role: int) -> None:
    syntax = shapes.JSON if shape.startswith(b'{"') else shapes.EDN
    tokens = shapes.ShapeTokens(syntax, shapes.KeyNames())[shape]
    assert np.frombuffer(tokens, np.intc)[0] == role

"""Isolation checker: known anomalies, simulated stores and comparison with brute force."""

from collections.abc import Iterable
from random import Random

import pytest

from replication.checker.findings import Verdict
from replication.checker.transactions.history import TransactionHistory
from replication.checker.transactions.isolation import Level, TransactionFinding
from replication.checker.transactions.levels import check_transactions
from replication.errors import ConfigError
from tests.support.oracles.isolation_levels import (
    parse_transactions,
    random_transactions,
    strongest_level,
)
from tests.support.oracles.simulated_stores import STORES, simulate_store

NONE, UNCOMMITTED, COMMITTED, ATOMIC, SNAPSHOT, SERIALIZABLE, STRICT = Level
LISTS = {
    "serial appends": (STRICT, ["1-2 x+1", "3-4 x=1 x+2", "5-6 x=12"]),
    "no reads": (STRICT, ["x+1 y+1", "x+2 y+2"]),
    "read of an element never appended": (NONE, ["x+1", "x=12"]),
    "duplicate element": (NONE, ["x+1", "x=11"]),
    "leading element never appended": (NONE, ["1-2 x=7", "3-4 x+1", "5-6 x=71"]),
    "a read misses the initial elements": (NONE, ["1-2 x=7", "3-4 x+1", "5-6 x="]),
    "dirty write": (NONE, ["x+1 y+1", "x+2 y+2", "x=12 y=21"]),
    "interleaved appends": (NONE, ["x+1 x+3", "x+2", "x=123"]),
    "dirty write with unknown outcome": (UNCOMMITTED, ["? x+1 y+1", "x+2 y+2", "x=12 y=21"]),
    "aborted read": (UNCOMMITTED, ["! x+1", "x=1"]),
    "dirty update": (UNCOMMITTED, ["! x+1", "x+2", "x=12"]),
    "dirty write over a failed append": (NONE, ["x+1 y+1", "! x+3", "x+2 y+2", "x=132 y=21"]),
    "intermediate read": (UNCOMMITTED, ["x+1 x+2", "x=1", "x=12"]),
    "incompatible order": (UNCOMMITTED, ["x+1", "x+2", "x=12", "x=21"]),
    "read of its own later append": (UNCOMMITTED, ["x=1 x+1"]),
    "read of only the second append": (UNCOMMITTED, ["x+1 x+2", "x=2"]),
    "circular information flow": (UNCOMMITTED, ["x+1 y=1", "y+1 x=1"]),
    "cycle of a write and a read dependency": (UNCOMMITTED, ["x+1 y=1", "x+2 y+1", "x=12"]),
    "read misses its own append": (COMMITTED, ["x+1 x="]),
    "non-repeatable read": (COMMITTED, ["x= x=1", "x+1"]),
    "fractured read": (COMMITTED, ["x+1 y+1", "x=1 y="]),
    "fractured read in the middle of a list": (COMMITTED, ["x+1 y+1", "x+2", "x=12 y="]),
    "fractured read with unknown outcome": (COMMITTED, ["? x+1 y+1", "x=1 y="]),
    "lost update": (ATOMIC, ["x= x+1", "x= x+2", "x=12"]),
    "unobserved lost update": (ATOMIC, ["x= x+1", "x= x+2"]),
    "transitive read skew": (ATOMIC, ["x+1", "x=1 y+1", "y=1 x="]),
    "long fork": (ATOMIC, ["x+1", "y+1", "x=1 y=", "x= y=1"]),
    "write skew": (SNAPSHOT, ["x= y+1", "y= x+1"]),
    "write skew of three transactions": (SNAPSHOT, ["x= y+1", "y= z+1", "z= x+1"]),
    "read-only transaction anomaly": (SNAPSHOT, ["x= y= y+1", "x+1", "x=1 y="]),
    "stale read": (SERIALIZABLE, ["1-2 x+1", "3-4 x="]),
    "transitive stale read": (SERIALIZABLE, ["1-2 x+1", "3-9 y+1 x=", "5-6 y=1"]),
    "read from the future": (SERIALIZABLE, ["1-2 x=1", "3-4 x+1"]),
    "appends against real-time order": (SERIALIZABLE, ["1-2 x+1", "3-4 x+2", "5-6 x=21"]),
    "unknown outcome, never observed": (STRICT, ["? 1-2 x+1", "3-4 x="]),
    "unknown outcome, observed late": (STRICT, ["? 1-2 x+1", "3-4 x=", "5-6 x=1"]),
    "unknown outcome, observed and then missing": (
        SERIALIZABLE,
        ["? 1-2 x+1", "3-4 x=1", "5-6 x="],
    ),
    "failed append, never observed": (STRICT, ["! 1-2 x+1", "3-4 x="]),
    "retry of a failed append": (STRICT, ["! x+1", "x+1", "x=1"]),
    "eleven unknown outcomes": (
        STRICT,
        [*(f"? x+{element}" for element in range(10)), "? y+1", "x=7"],
    ),
}
REGISTERS = {
    "serial writes, all read": (STRICT, ["1-2 x:1", "3-4 x=1 x:2", "5-6 x=2"]),
    "first value never written": (NONE, ["x=7", "x=7 x:1", "x=1"]),
    "reads of two values never written": (NONE, ["y:1 x=7", "x=8"]),
    "empty read and a value never written": (NONE, ["y:1 x=7", "x="]),
    "aborted read of a register": (UNCOMMITTED, ["! x:1", "x=1"]),
    "intermediate read of a register": (UNCOMMITTED, ["x:1 x:2", "x=1"]),
    "read of its own later write": (UNCOMMITTED, ["x=1 x:1"]),
    "circular information flow in registers": (UNCOMMITTED, ["x:1 y=2", "y:2 x=1"]),
    "a second read closes the cycle": (UNCOMMITTED, ["x= x=1 y:1", "y=1 x:1"]),
    "read of its own overwritten write": (COMMITTED, ["x:1 x:2 x=1"]),
    "fractured read of registers": (COMMITTED, ["x:1 y:1", "x=1 y="]),
    "fractured read of overwritten registers": (
        COMMITTED,
        ["x:1 y:1", "x=1 x:2 y=1 y:2", "x=2 y=1"],
    ),
    "lost update of a register": (ATOMIC, ["x= x:1", "x= x:2"]),
    "long fork of registers": (ATOMIC, ["x:1", "y:1", "x=1 y=", "x= y=1"]),
    "retry of a failed write": (STRICT, ["! x:1", "x:1", "x=1"]),
    "either version order contradicts a read": (
        ATOMIC,
        ["x:1 y:1", "x:2 z:1", "y=1 z= a:1", "a=1 z=1 y="],
    ),
    "write skew of registers": (SNAPSHOT, ["x= y:1", "y= x:1"]),
    "stale read of a register": (SERIALIZABLE, ["1-2 x:1", "3-4 x:2", "5-6 x=1"]),
    "write with unknown outcome, observed late": (STRICT, ["? 1-2 x:1", "3-4 x=", "5-6 x=1"]),
}


@pytest.mark.long
@pytest.mark.parametrize("name", [*LISTS, *REGISTERS])
def test_small_history_satisfies_exactly_the_expected_level(name: str) -> None:
    expected, texts = (LISTS | REGISTERS)[name]
    finding = check_transactions(parse_transactions(*texts))
    assert strongest_valid_level(finding) is expected, finding.summary


def strongest_valid_level(finding: TransactionFinding) -> Level:
    """Return the strongest level that holds, and assert that all weaker levels hold too."""
    is_valid = [verdict is Verdict.VALID for verdict in finding.levels.values()]
    assert is_valid == sorted(is_valid, reverse=True)
    return Level(sum(is_valid))


def compare_random_histories(seeds: Iterable[int], *, lists: bool) -> None:
    """Compare the checker with brute force on two to five random transactions per seed."""
    for seed in seeds:
        texts = random_transactions(Random(seed), lists=lists)
        assert_matches_brute_force(parse_transactions(*texts), f"seed {seed}: {texts}")


def assert_matches_brute_force(history: TransactionHistory, label: str) -> None:
    level = strongest_valid_level(check_transactions(history))
    # The brute-force oracle does not distinguish the levels below read committed.
    assert (level if level >= COMMITTED else NONE) is strongest_level(history), label


@pytest.mark.parametrize("lists", [True, False], ids=["lists", "registers"])
def test_a_few_random_histories_match_brute_force(lists: bool) -> None:
    compare_random_histories(range(150, 156), lists=lists)


@pytest.mark.long
def test_random_list_histories_match_brute_force() -> None:
    # In seed 822, only the solver can show that the unobserved appends have no valid order.
    compare_random_histories([*range(150), 822], lists=True)


@pytest.mark.long
def test_random_register_histories_match_brute_force() -> None:
    compare_random_histories(range(100), lists=False)


@pytest.mark.long
@pytest.mark.parametrize("store", STORES)
def test_small_histories_of_simulated_stores_match_brute_force(store: str) -> None:
    """These histories have more unobserved writes, and thus more possible version orders."""
    for seed in range(10):
        for lists in (True, False):
            history = simulate_store(store, lists=lists, size=5, clients=4, keys="abc", seed=seed)
            assert_matches_brute_force(history, f"seed {seed}, lists {lists}")


@pytest.mark.extended
@pytest.mark.parametrize(
    ("lists", "seeds"), [(True, 3_000), (False, 2_000)], ids=["lists", "registers"]
)
def test_5000_random_histories_match_brute_force(lists: bool, seeds: int) -> None:
    compare_random_histories(range(seeds), lists=lists)


@pytest.mark.long
@pytest.mark.parametrize("lists", [True, False], ids=["lists", "registers"])
@pytest.mark.parametrize("store", STORES)
def test_simulated_store_satisfies_exactly_the_level_it_implements(store: str, lists: bool) -> None:
    expected = STORES[store][1]
    if not lists and expected is NONE:
        expected = UNCOMMITTED  # register reads do not reveal the order of writes
    finding = check_transactions(simulate_store(store, lists=lists))
    assert strongest_valid_level(finding) is expected, finding.summary


def test_list_read_that_returns_a_scalar_is_rejected() -> None:
    history = parse_transactions("x+1", "x=1")
    history.all[1].actions = [("r", "x", 1)]
    with pytest.raises(ConfigError, match=r'line 3: a read returned 1 from "x", expected a list'):
        check_transactions(history)


def test_verdict_is_unknown_without_reads() -> None:
    finding = check_transactions(parse_transactions("x+1", "x+2"))
    assert (finding.verdict, finding.reason) == (Verdict.UNKNOWN, "no read completed")


def test_keys_start_empty_unless_initial_values_are_given() -> None:
    lists, registers = parse_transactions("x=12 x+3", "x=123"), parse_transactions("x=1 x:2", "x=2")
    assert strongest_valid_level(check_transactions(lists)) is NONE
    assert strongest_valid_level(check_transactions(registers)) is NONE
    assert strongest_valid_level(check_transactions(lists, initial={"x": (1, 2)})) is STRICT
    assert strongest_valid_level(check_transactions(lists, initial={"x": (1, 2, 4)})) is NONE
    assert strongest_valid_level(check_transactions(registers, initial={"x": 1})) is STRICT
    assert strongest_valid_level(check_transactions(registers, initial={"x": 3})) is NONE

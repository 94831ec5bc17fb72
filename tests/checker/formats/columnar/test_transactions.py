"""The columnar reader of list-append histories, and its agreement with the general checker."""

import gzip
import json
from collections import Counter
from dataclasses import asdict
from io import BytesIO
from pathlib import Path
from random import Random

import pytest

from replication.checker.findings import Finding, Verdict
from replication.checker.formats import loader
from replication.checker.formats.columnar import transaction_shapes, transactions
from replication.checker.formats.columnar.transactions import prove_list_append, read_list_append
from replication.checker.formats.loader import check_file
from replication.checker.formats.sources import find_source
from replication.errors import ConfigError
from tests.benchmarks.transactions import write
from tests.support.history_files import as_edn, history_count, random_case
from tests.support.list_append_files import random_history, render, valid_events
from tests.support.oracles.history_files import default_initial, holds

HISTORIES = history_count(400)
LEVELS = ("linearizable", "strict-serializable", "serializable", "read-committed")
EDN = """\
{:type :invoke, :f :txn, :value [[:append 1 5] [:r 1 nil]], :process 0, :time 10}
{:type :ok, :f :txn, :value [[:append 1 5] [:r 1 [5]]], :process 0, :time 20}
{:type :invoke, :f :txn, :value [[:append 1 6]], :process 1, :time 30}
{:type :info, :f :start, :value {"n1" #{"n2"}}, :process :nemesis, :time 35}
{:type :info, :f :txn, :value [[:append 1 6]], :process 1, :time 40, :error :timeout}
{:type :invoke, :f :txn, :value [[:append :x 7] [:r :y nil]], :process 0, :time 50}
{:type :fail, :f :txn, :value nil, :process 0, :time 60, :error {:code 3}}
{:type :invoke, :f :txn, :value [[:r 1 nil] [:r :x nil]], :process 0, :time 70}
{:time 80, :process 0, :value [[:r 1 [5 6]] [:r :x nil]], :type :ok}
{:type :invoke, :f :txn, :value [[:append 1 8]], :process 0, :time 90}
"""


def as_printed(finding: Finding) -> str:
    """Return the finding as ``check --format json`` prints it, including the order of its maps."""
    return json.dumps(asdict(finding))


def assert_agreement(path: Path, seeds: range) -> Counter[str]:
    """Compare both paths on random histories, and count how many the fast path proves."""
    counts = Counter[str]()
    for seed in seeds:
        rng = Random(seed)
        text, is_corrupted = random_history(rng)
        initial, level = rng.choice((None, "{}")), rng.choice((None, None, *LEVELS))
        path.write_bytes(text.encode())
        proved = prove_list_append(find_source(path))
        try:
            general = check_file(path, fast_path=False, initial=initial, level=level)
        except ConfigError:
            assert proved is None, f"seed {seed}:\n{text}"
            counts["rejected"] += 1
            continue
        if proved is not None:
            assert as_printed(proved) == as_printed(general), f"seed {seed}:\n{text}"
            counts["proved"] += 1
        counts[general.verdict.name] += 1
        assert is_corrupted or general.verdict is not Verdict.VIOLATED, f"seed {seed}:\n{text}"
    return counts


@pytest.mark.long
def test_fast_path_agrees_with_the_general_checker(tmp_path: Path) -> None:
    counts = assert_agreement(tmp_path / "history", range(-40, 0))
    assert counts["proved"] >= 10
    assert counts["VIOLATED"] >= 3


@pytest.mark.long
def test_fast_path_agrees_on_many_histories_and_proves_most_valid_ones(tmp_path: Path) -> None:
    counts = assert_agreement(tmp_path / "history", range(100, 100 + HISTORIES))
    print(dict(counts))
    assert counts["proved"] >= 0.85 * counts["VALID"] >= 0.3 * HISTORIES
    assert counts["VIOLATED"] >= 0.15 * HISTORIES
    assert counts["rejected"] >= 0.05 * HISTORIES


@pytest.mark.long
def test_brute_force_confirms_every_proof(tmp_path: Path) -> None:
    path, counts = tmp_path / "history.edn", Counter[str]()
    for seed in range(HISTORIES):
        case = random_case(Random(seed), "list-append")
        times = [time for op in case.ops for time in (op.start, op.end)]
        if len({*times}) < len(times):
            continue  # the order of events in a file cannot express a tie
        path.write_text(as_edn(case))
        is_valid = holds(case, "strict-serializable", default_initial(case))
        proved = prove_list_append(find_source(path))
        if proved is not None:
            assert is_valid, f"seed {seed}:\n{as_edn(case)}"
            assert as_printed(proved) == as_printed(check_file(path, fast_path=False))
        counts["proved" if proved else "declined" if is_valid else "violated"] += 1
    print(dict(counts))
    assert min(counts["proved"], counts["violated"]) >= 0.1 * HISTORIES


def test_columns_hold_the_outcome_and_the_known_actions_of_each_transaction() -> None:
    history = read_list_append(BytesIO(EDN.encode()))
    assert history is not None
    assert history.line.tolist() == [1, 3, 6, 8, 10]
    assert history.outcome.tolist() == [0, 2, 1, 0, 2]
    assert history.transaction.tolist() == [0, 0, 1, 2, 3, 3, 4]
    assert history.is_append.tolist() == [True, False, True, True, False, False, True]
    assert history.key.tolist() == [0, 0, 0, 1, 0, 1, 0]
    lists = [
        history.elements[first : first + size].tolist()
        for first, size in zip(history.first, history.size, strict=True)
    ]
    assert lists == [[5], [5], [6], [7], [5, 6], [], [8]]
    assert history.notes == ["1 nemesis event ignored"]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (":time 30", ":time 19"),
        (", :time 30", ""),
        (":time 30", ":time 30.5"),
        (":time 90", f":time {1 << 64}"),
        (":time 30", ":time 30 31"),
        (":time 30", ":time 30, :key 1"),
        (":time 30}", ":time 30"),
        (":time 30}\n", ":time 30} "),
        (":time 30}", ":time 30}\0"),
        (":process 1, :time 30", ":process 0, :time 30"),
        (":process 1, :time 30", ":process :a, :time 30"),
        (":process 0, :time 90", ":time 90"),
        (":type :ok}", ":type :done}"),
        (":type :ok}", ":type :ok, :f :read}"),
        (":type :ok}", ":type :ok, :value nil}"),
        ("[:append 1 8]", "[:w 1 8]"),
        ("[:append 1 8]", "[:append 1]"),
        ("[:append 1 8]", "[:append 1 8 9]"),
        ("[:append 1 8]", "[:append 1 true]"),
        ("[:append 1 8]", "[:append 1 08]"),
        ("[:append 1 8]", "[:append nil 8]"),
        ("[:r 1 [5 6]]", "[:r 1 6]"),
        ("[:r 1 [5 6]]", "[:r 1 2 [5 6]]"),
        ("[:r 1 [5 6]]", "[:r 1 #{5 6}]"),
        ("[:r 1 [5 6]]", f"[:r 1 [5 {(1 << 64) + 6}]]"),
        ('"n1"', '"n\f1"'),
        (EDN, ""),
        (EDN, "client,op,key,value,start,end\n"),
    ],
)
def test_unusual_input_is_declined(old: str, new: str) -> None:
    assert EDN.count(old) == 1
    assert read_list_append(BytesIO(EDN.replace(old, new).encode())) is None


def test_unterminated_json_array_is_declined() -> None:
    event = '{"type":"invoke","process":0,"value":[["append",1,2]]}'
    assert read_list_append(BytesIO(f"[{event}]".encode())) is not None
    assert read_list_append(BytesIO(f"[{event},\n".encode())) is None


def test_block_boundaries_and_cache_evictions_do_not_change_the_result(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transactions, "_BLOCK_BYTES", 300)
    monkeypatch.setattr(transaction_shapes, "_CACHED_MAX", 3)
    path, proofs = tmp_path / "history", 0
    for rng in map(Random, range(10)):
        path.write_text(render(rng, valid_events(rng)))
        if proved := prove_list_append(find_source(path)):
            assert as_printed(proved) == as_printed(check_file(path, fast_path=False))
            proofs += 1
    assert proofs >= 7


@pytest.mark.long
def test_large_file_takes_the_fast_path_also_when_compressed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "history.edn"
    write(path, 1_200, lists=True)
    general = check_file(path, fast_path=False)
    assert general.verdict is Verdict.VALID
    assert general.coverage.by_outcome.keys() == {"ok", "fail", "unknown"}
    path.write_bytes(gzip.compress(path.read_bytes(), 1))
    monkeypatch.delattr(loader, "_parse_text")
    assert as_printed(check_file(path)) == as_printed(general)
    assert as_printed(check_file(path, level="read-committed")) == as_printed(general)


def test_options_that_change_the_question_are_left_to_the_general_checker(tmp_path: Path) -> None:
    path = tmp_path / "history.edn"
    path.write_text(EDN)
    assert check_file(path, fast_path=True).verdict is Verdict.VALID
    assert check_file(path, fast_path=True, initial='{"1": [4]}').verdict is Verdict.VIOLATED
    with pytest.raises(ConfigError, match="does not apply to transactions"):
        check_file(path, fast_path=True, level="causal")


def test_both_paths_read_tagged_events_as_edn_and_not_as_a_table(tmp_path: Path) -> None:
    path = tmp_path / "history.edn"
    event = "#jepsen.history.Op{{:index 0, :value {}, :type :{}, :process 0, :f :txn}}\n"
    actions = "[[:append 1 5] [:r 1 [5]]]"
    path.write_text(event.format(actions, "invoke") + event.format(actions, "ok"))
    assert check_file(path, fast_path=False).verdict is Verdict.VALID
    assert prove_list_append(find_source(path)) is not None


def test_declined_file_with_a_stray_value_and_decreasing_times_gets_an_error(
    tmp_path: Path,
) -> None:
    path = tmp_path / "history.edn"
    path.write_text(EDN.replace(":time 30}", ":time 5} 7"))
    with pytest.raises(ConfigError, match=r":3: expected a map .* found 7"):
        check_file(path, fast_path=True)

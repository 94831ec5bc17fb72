"""Reports of etcd's robustness tests, checked against an independent model and brute force."""

import json
import os
import random
from collections import Counter
from collections.abc import Sequence
from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.checker.findings import Verdict
from replication.checker.formats.loader import check_file
from replication.cli import main
from replication.errors import ConfigError
from tests.support.history_text import check_text, error_message

VALID, VIOLATED, UNKNOWN = Verdict.VALID, Verdict.VIOLATED, Verdict.UNKNOWN
Json = dict[str, Any]
TIMEOUT = {"Txn": None, "Range": None, "Revision": 0, "Error": "context deadline exceeded"}


def put(key: str, value: str, lease: int = 0) -> Json:
    return {
        "Type": "put-operation",
        "Put": {"Key": key, "Value": {"Value": value}, "LeaseID": lease},
    }


def delete(key: str) -> Json:
    return {"Type": "delete-operation", "Delete": {"Key": key}}


def txn(*steps: Json, when: Json | None = None, otherwise: Sequence[Json] = ()) -> Json:
    branches = {"OperationsOnSuccess": steps, "OperationsOnFailure": otherwise or None}
    return {"Type": "txn", "Txn": {"Conditions": when and [when], **branches}}


def get(start: str, **options: Any) -> Json:
    return {"Type": "range", "Range": {"Start": start, **options}}


def revoke(lease: int) -> Json:
    return {"Type": "leaseRevoke", "LeaseRevoke": {"LeaseID": lease}}


class Store:
    """A model of etcd that answers requests in the JSON form of the reports."""

    def __init__(self) -> None:
        self.snapshots: list[Json] = [{}, {}]  # by revision

    def answer(self, request: Json) -> Json:
        keys, revision = dict(self.snapshots[-1]), len(self.snapshots)
        output: Json = {}
        if request["Type"] == "range":
            wanted = request["Range"].get("Revision") or revision - 1
            if wanted >= revision:
                return TIMEOUT
            output["Range"] = self._range(request["Range"], self.snapshots[wanted])
        elif request["Type"] == "leaseRevoke":
            lease = request["LeaseRevoke"]["LeaseID"]
            keys = {key: stored for key, stored in keys.items() if stored[1] != lease}
        else:
            failed = any(
                keys.get(when["Key"], [{}])[0].get("ModRevision", 0) != when["ExpectedRevision"]
                for when in request["Txn"]["Conditions"] or ()
            )
            steps = request["Txn"]["OperationsOnFailure" if failed else "OperationsOnSuccess"]
            results = [self._step(step, keys, revision) for step in steps or ()]
            output["Txn"] = {"Failure": failed, "Results": results}
        if keys != self.snapshots[-1]:
            self.snapshots.append(keys)
        return output | {"Revision": len(self.snapshots) - 1, "Error": ""}

    def _step(self, step: Json, keys: Json, revision: int) -> Json:
        if "Range" in step:
            return self._range(step["Range"], keys)
        if "Delete" in step:
            return {"Deleted": int(keys.pop(step["Delete"]["Key"], None) is not None)}
        key = step["Put"]["Key"]
        version = keys.get(key, [{}])[0].get("Version", 0) + 1
        entry = {"Key": key, "Value": step["Put"]["Value"], "ModRevision": revision}
        keys[key] = entry | {"Version": version}, step["Put"]["LeaseID"]
        return {}

    def _range(self, options: Json, keys: Json) -> Json:
        end = options.get("End") or options["Start"] + "\0"
        found = [keys[key][0] for key in sorted(keys) if options["Start"] <= key < end]
        return {"KVs": found[: options.get("Limit")], "Count": len(found)}


def in_turn(*requests: Json) -> list[Json]:
    """Return the operations of a correct store, after the read that shows it to be empty."""
    store = Store()
    return [
        {"ClientId": 1, "Input": request, "Call": 10 * at, "Output": store.answer(request),
         "Return": 10 * at + 5}
        for at, request in enumerate((get("a"), *requests))
    ]  # fmt: skip


def dump(operations: Sequence[Json], indent: int | None = None) -> str:
    return "".join(
        json.dumps(operation, indent=indent, sort_keys=not indent) + "\n"
        for operation in operations
    )


def test_a_report_directory_is_checked_as_a_whole(tmp_path: Path) -> None:
    operations = in_turn(txn(put("a", "1")), txn(put("a", "2")), get("a"))
    compact = {"Type": "compact", "Compact": {"Revision": 2}}
    operations.append(operations[0] | {"Input": compact, "Output": {"Revision": -1}})
    operations[1]["Output"]["Term"] = 4

    def write_report() -> None:
        for client in (0, 1):
            (tmp_path / f"client-{client}").mkdir(exist_ok=True)
            (tmp_path / f"client-{client}/operations.json").write_text(
                dump(operations[client::2], 2)
            )

    write_report()
    (tmp_path / "client-1/watch.json").write_text("{}")
    finding = check_file(tmp_path)
    assert (finding.verdict, finding.coverage.judged) == (VALID, 4)
    assert finding.coverage.notes == [
        "not checked: 1 compaction",
        "ignored fields: Term",
        "not checked: the watch events in watch.json",
    ]
    with pytest.raises(ConfigError, match="check the whole report"):
        check_file(tmp_path / "client-0/operations.json")
    with pytest.raises(ConfigError, match="omit --level"):
        check_file(tmp_path, level="causal")
    operations[3]["Output"]["Range"]["KVs"][0]["Value"] = {"Value": "1"}
    write_report()
    result = CliRunner().invoke(main, ["check", str(tmp_path)])
    assert result.exit_code == 1
    assert 'the read of "a" (client-1, line ' in result.output
    assert 'found "1" (mod revision 3, version 2) in "a" at revision 3, although' in result.output


def test_a_lost_write_shows_as_a_revision_that_goes_back(tmp_path: Path) -> None:
    operations = in_turn(txn(put("a", "1")), get("a"))
    operations[2]["Output"] = operations[0]["Output"]
    assert check_text(tmp_path, dump(operations)).summary == (
        'the read of "a" (line 3) returned revision 1, although the put of "1" to "a" (line 2) had '
        "returned revision 2 before it began"
    )


def test_a_revision_needs_a_request_unless_the_history_may_be_incomplete(tmp_path: Path) -> None:
    empty, write, read = in_turn(txn(put("a", "1")), get("a"))
    assert check_text(tmp_path, dump([empty, write | {"Output": TIMEOUT}, read])).verdict is VALID
    finding = check_text(tmp_path, dump([empty, read]))
    assert (finding.verdict, "no request can have created revision 2" in finding.summary) == (
        VIOLATED,
        True,
    )
    finding = check_text(tmp_path, dump([read]))
    assert (finding.verdict, "may be incomplete" in finding.reason) == (UNKNOWN, True)


def test_a_revoked_lease_deletes_its_keys(tmp_path: Path) -> None:
    operations = in_turn(txn(put("a", "1", lease=9)), get("a"), revoke(9), get("a"))
    finding = check_text(tmp_path, dump(operations))
    assert finding.verdict is VALID
    assert "leases are assumed not to expire, as in etcd's own model" in finding.coverage.notes
    operations[3]["Output"]["Revision"] = 2
    operations[4]["Output"] = operations[2]["Output"]
    assert 'without deleting "a"' in check_text(tmp_path, dump(operations)).summary


def test_a_long_value_equals_its_hash_and_keys_only_ranges_have_none(tmp_path: Path) -> None:
    text = "The quick brown fox jumps over the lazy dog"
    operations = deepcopy(in_turn(txn(put("a", text)), get("a")))
    for value, keys_only, expected in (
        ({"Hash": 0x048FFF90}, False, VALID),
        ({"Hash": 7}, False, VIOLATED),
        ({}, True, VALID),
    ):
        operations[2]["Output"]["Range"]["KVs"][0]["Value"] = value
        operations[2]["Input"]["Range"]["KeysOnly"] = keys_only
        assert check_text(tmp_path, dump(operations)).verdict is expected


def test_a_comparison_may_be_of_the_version(tmp_path: Path) -> None:
    operations = in_turn(txn(put("a", "1")), txn(put("a", "2")), get("a"))
    for version, expected in ((1, VALID), (2, VIOLATED)):
        operations[2]["Input"]["Txn"]["Conditions"] = [{"Key": "a", "ExpectedVersion": version}]
        assert check_text(tmp_path, dump(operations)).verdict is expected


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"Call": "1"}, "Call has the wrong type, expected an integer"),
        ({"Return": 0}, "Return is before Call"),
        ({"Output": None}, "Output is missing"),
        ({"Output": {"Revision": 2, "Txn": {"Results": []}}}, "1 operation with 0 results"),
        ({"Input": {"Type": "watch"}}, 'the request type is "watch"'),
        ({"Input": txn({"Type": "swap"})}, 'the operation type is "swap"'),
    ],
)
def test_a_malformed_operation_is_reported(change: Json, message: str, tmp_path: Path) -> None:
    empty, write = in_turn(txn(put("a", "1")))
    assert error_message(tmp_path, dump([empty, write | change])).startswith(
        f"history:2: {message}"
    )


def random_request(rng: random.Random, number: int, revision: int, keys: str) -> Json:
    key, other = rng.sample(keys, 2)
    value, earlier = str(number), rng.randint(max(revision - 3, 0), revision)
    read = {"Type": "range-operation", "Range": {"Start": key}}
    when = {"Key": key, "ExpectedRevision": earlier}
    return rng.choice(
        [
            txn(put(key, value)),
            txn(put(key, value, lease=1)),
            txn(delete(key)),
            txn(put(key, value), delete(other), read),
            txn(put(key, value), when=when, otherwise=[read]),
            revoke(1),
            get(key),
            get("a", End="z"),
            get("a", End="z", Limit=1, Revision=earlier),
        ]
    )


def random_history(rng: random.Random, size: int, timeouts: float, keys: str = "ab") -> list[Json]:
    """Return concurrent operations on a correct store. Half of the timeouts take effect."""
    store, operations = Store(), in_turn()
    for number in range(size):
        request = random_request(rng, number, len(store.snapshots) - 1, keys)
        is_unknown = rng.random() < timeouts
        output = TIMEOUT if is_unknown and rng.random() < 0.5 else store.answer(request)
        at = 100 + 10 * number
        times = {"Call": at - rng.randrange(25), "Return": at + rng.randrange(25)}
        operations.append({"Input": request, "Output": TIMEOUT if is_unknown else output, **times})
    return operations


def is_linearizable(operations: list[Json], store: Store) -> bool:
    ends = [operation["Return"] for operation in operations if not operation["Output"]["Error"]]
    for operation in operations if ends else ():
        after = Store()
        after.snapshots = [*store.snapshots]
        if (
            operation["Call"] <= min(ends)
            and operation["Output"] in (after.answer(operation["Input"]), TIMEOUT)
            and is_linearizable([other for other in operations if other is not operation], after)
        ):
            return True
    return not ends


@pytest.mark.long
def test_the_verdict_agrees_with_brute_force(tmp_path: Path) -> None:
    verdicts: Counter[Verdict] = Counter()
    for seed in range(int(os.environ.get("ETCD_HISTORIES", "500"))):
        rng = random.Random(seed)
        operations = random_history(rng, 6, timeouts=0.3)
        changed = rng.choice(operations[1:])
        if seed % 3 == 0:
            changed["Call"], changed["Return"] = sorted(rng.sample(range(80, 180), 2))
        elif seed % 3 == 1:
            operations.remove(changed)
        elif not changed["Output"]["Error"]:  # the answer of another store
            other = Store()
            for operation in rng.sample(operations, rng.randrange(7)):
                other.answer(operation["Input"])
            output = other.answer(changed["Input"])
            revision = rng.choice((output["Revision"], changed["Output"]["Revision"]))
            changed["Output"] = output if output["Error"] else output | {"Revision": revision}
        expected = VALID if is_linearizable(operations, Store()) else VIOLATED
        assert check_text(tmp_path, dump(operations)).verdict is expected, seed
        verdicts[expected] += 1
    assert min(verdicts[VALID], verdicts[VIOLATED]) > verdicts.total() / 10


@pytest.mark.long
def test_a_long_history_with_timeouts_is_decided(tmp_path: Path) -> None:
    operations = random_history(random.Random(0), 1_000, timeouts=0.05, keys="abcdef")
    assert check_text(tmp_path, dump(operations)).verdict is VALID
    assert check_text(tmp_path, dump(operations), steps=1).verdict is UNKNOWN
    ranges = [operation["Output"].get("Range") for operation in operations]
    last = next(result for result in reversed(ranges) if result and result["KVs"])
    last["KVs"] = [last["KVs"][0] | {"Value": {"Value": "other"}}, *last["KVs"][1:]]
    assert check_text(tmp_path, dump(operations), steps=1).verdict is VIOLATED

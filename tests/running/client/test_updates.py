"""Client-side counters, sets and lists: the value written after a read."""

from hypothesis import given
from hypothesis import strategies as st

from replication.errors import NothingRead
from replication.history import OperationKind
from replication.plan.model import PlannedOperation, Update
from replication.running.client.requests import (
    apply_update,
    complete_operation_from_reads,
    merge_lists,
    split_elements,
)

sets = st.lists(st.sampled_from("abcdefgh"), unique=True).map(lambda items: ",".join(sorted(items)))
lists = st.lists(st.sampled_from("abcdefgh"), unique=True).map(",".join)


@given(st.lists(sets, max_size=4))
def test_a_set_loses_nothing_of_any_sibling(siblings: list[str]) -> None:
    found = split_elements(apply_update(Update.ADD, siblings, "new"))
    assert found == sorted(
        {"new", *(element for value in siblings for element in split_elements(value))}
    )


@given(st.lists(lists, max_size=4))
def test_a_list_keeps_the_longest_as_it_is_and_loses_no_element(siblings: list[str]) -> None:
    found = merge_lists(siblings)
    assert sorted(found) == sorted(
        {element for value in siblings for element in split_elements(value)}
    )
    longest = max(map(split_elements, siblings), key=len, default=[])
    assert len(
        [sibling for sibling in siblings if split_elements(sibling) == found[: len(longest)]]
    ) > 0 or (not siblings)
    assert split_elements(apply_update(Update.APPEND, siblings, "new")) == [*found, "new"]


def test_counter_with_siblings_increments_the_maximum() -> None:
    assert apply_update(Update.COUNT, [], "1") == "1"
    assert apply_update(Update.COUNT, ["9"], "1") == "10"
    assert apply_update(Update.COUNT, ["9", "11", "no number"], "1") == "12"


def planned(kind: OperationKind, **more: object) -> PlannedOperation:
    return PlannedOperation("c1", 2, None, kind, "k", value="c1-2", **more)  # type: ignore[arg-type]


def test_update_without_a_preceding_read_fails() -> None:
    write = planned(OperationKind.PUT, update=Update.ADD)
    assert complete_operation_from_reads(write, None) == (write, NothingRead())
    value, problem = complete_operation_from_reads(write, ["a", "b"])
    assert (value.value, problem) == ("a,b,c1-2", None)


def test_a_compare_and_set_expects_what_was_read_and_cannot_expect_siblings() -> None:
    write = planned(OperationKind.COMPARE_AND_SET, update=Update.ADD)
    made, problem = complete_operation_from_reads(write, ["a"])
    assert (made.expected, made.value, problem) == ("a", "a,c1-2", None)
    made, problem = complete_operation_from_reads(write, [])
    assert (made.expected, made.value, problem) == (None, "c1-2", None)
    _, problem = complete_operation_from_reads(write, ["a", "b"])
    assert problem is not None
    assert "siblings" in problem.message
    alone = planned(OperationKind.COMPARE_AND_SET, expects_last=True)
    assert complete_operation_from_reads(alone, None)[0].expected is None, (
        "a key that it never read may be missing"
    )
    assert complete_operation_from_reads(alone, ["a"])[0].expected == "a"
    listed = planned(OperationKind.COMPARE_AND_SET, expected="x")
    assert complete_operation_from_reads(listed, ["a"])[0].expected == "x"

"""The view decides which writes are read-modify-writes, for all checks and metrics."""

import pytest

from replication.checker.view import View
from tests.support.histories import Script, at


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, False),
        ({"read_modify_write": True}, True),
        ({"workload": "counter"}, True),
        ({"workload": "transfers"}, True),
        ({"workload": "on-call"}, True),
        ({"workload": "orders"}, False),
    ],
)
def test_the_workload_decides_whether_a_write_depends_on_a_read(fields, expected):
    script = Script(**fields)
    read = script.read("c1", "a", 0, 5)
    script.read("c1", "b", 5, 6)
    script.write("c1", "a", 6, 7)
    view = View(script.history)
    assert view.has_read_modify_writes is expected
    assert view.update_reads == ({2: read} if expected else {})


def test_an_update_that_the_store_applies_needs_no_read():
    script = Script(workload="counter")
    script.read("c1", "a", 0, 5)
    script.write("c1", "a", 6, 7, update="count")
    view = View(script.history)
    assert (view.has_updates, view.has_read_modify_writes) == (True, False)
    assert view.columns.intended.tolist() == [at(0), at(6)]

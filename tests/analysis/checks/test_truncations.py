"""A write can have several log entries, and is lost only with the one that was acknowledged."""

import pytest

from replication.analysis.checks.truncations import truncated_acknowledged_writes
from replication.checker.view import View
from tests.support.histories import Script


@pytest.mark.parametrize(
    ("term", "attempts", "is_lost"),
    [
        pytest.param(2, 1, True, id="the only entry"),
        pytest.param(2, 2, True, id="the acknowledged retry"),
        pytest.param(3, 1, False, id="forwarded again to a later leader"),
        pytest.param(1, 2, False, id="the retry of a first attempt that was kept"),
    ],
)
def test_a_truncated_entry_is_known_by_its_term(term: int, attempts: int, is_lost: bool) -> None:
    script = Script()
    write = script.write("c1", "k", 0, 10, node="n2", term=term, log_index=7, attempts=attempts)
    script.event(90, "n1", "log_truncated", from_index=7, entries=1, last_term=2, write_ids=[write])
    lost = truncated_acknowledged_writes(View(script.history), script.history.events[-1])
    assert len(lost) == is_lost

"""A run is conclusive only if some operation shows the effect of each fault."""

import pytest

from replication.checker.verdicts import inconclusive_reasons
from replication.checker.view import View
from tests.support.histories import Script


@pytest.mark.parametrize(
    ("sent_ms", "answered_ms", "is_observed"),
    [
        pytest.param(1_100, 1_102, True, id="served-during-it"),
        pytest.param(1_010, 1_202, True, id="waited-for-its-end"),
        pytest.param(1_199, 1_201, False, id="as-fast-as-usual"),
        pytest.param(1_300, 1_500, False, id="slow-after-it"),
    ],
)
def test_a_pause_is_observed_by_a_write_that_it_delays(sent_ms, answered_ms, is_observed):
    script = Script(load_ms=2_000)
    script.fault("pause", ["n1"], 1_000, 1_200)
    script.write("c1", "k", sent_ms, answered_ms)
    assert (inconclusive_reasons(View(script.history)) == []) == is_observed

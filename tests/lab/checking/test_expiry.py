"""The twists in which data expires measure its age by the clock of the script."""

import pytest

from replication.lab.checking.graded_parts import run_script
from replication.lab.definition.catalogue import apply_twist
from replication.lab.definition.courses import find_lab
from replication.lab.student_code.sandboxed_runs import Source
from tests.support.labs import apply_edits, read_solution

GOSSIP, REPAIR = find_lab("9"), find_lab("8")


def gossip(lifetime_ms: int) -> Source:
    """Return a replica that purges each tombstone at the instant at which it expires."""
    store = """        stored = self.values.get(key)
        if stored"""
    expire = f"""        if value.data is None:
            left_ns = value.time_ns + {lifetime_ms} * MS - self.wall_ns
            if left_ns <= 0:
                return False
            self.set_timer("/" + key, left_ns)
"""
    on_timer = "    def on_timer(self, timer: str):\n"
    purge = """        if timer.startswith("/"):
            if self.values[timer[1:]].data is None:
                del self.values[timer[1:]], self.disk[timer[1:]]
            return
"""
    edits = [(store, expire + store), (on_timer, on_timer + purge)]
    return Source(GOSSIP.file, apply_edits(read_solution(GOSSIP), edits))


def repair(lifetime_ms: int) -> Source:
    loop = "            for slot, value in self.hints.items():\n"
    skip = f"""                if self.wall_ns - value.time_ns >= {lifetime_ms} * MS:
                    continue
"""
    return Source(REPAIR.file, apply_edits(read_solution(REPAIR), [(loop, loop + skip)]))


@pytest.mark.long
@pytest.mark.parametrize(
    ("lab", "solution", "accepted_ms", "refused_ms"),
    [
        (GOSSIP, gossip, (59_100, 60_000, 61_900), (58_900, 62_100)),
        (REPAIR, repair, (9_500, 10_000, 10_500), (8_900, 11_100)),
    ],
    ids=["tombstones", "hints"],
)
def test_a_check_of_expiry_has_the_limits_that_it_names(lab, solution, accepted_ms, refused_ms):
    lab = apply_twist(lab, *lab.twist)
    for lifetime_ms in (*accepted_ms, *refused_ms):
        failure = run_script(lab, lab.part[-1], solution(lifetime_ms))
        assert (failure is None) is (lifetime_ms in accepted_ms), lifetime_ms
    for part in (part for part in lab.part[:-1] if part.script):
        assert run_script(lab, part, solution(accepted_ms[1])) is None

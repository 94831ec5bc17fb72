"""In the labs, the repairs that the final reads cause count towards convergence."""

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.lab.checking.final_state import with_final_repairs
from tests.support.histories import MS, Script


def test_repairs_by_the_final_reads_count_for_a_solution():
    script = Script(register=False)
    script.fault("kill", ["n3"], 1_000, 8_000)
    script.final("k", script.write("c1", "k", 2_000, 2_001))
    for ms, differing in ((0, ["k"]), (900, ["k"]), (1_100, []), (1_200, [])):
        script.sample(ms, 1, *differing)
    assert analyse(script.history).findings["convergence"].verdict is Verdict.VIOLATED
    repaired = analyse(with_final_repairs(script.history))
    assert repaired.findings["convergence"].verdict is Verdict.VALID
    report = repaired.convergence
    assert (report.after_heal_ns, report.differing_at_heal) == (1_100 * MS, 1)
    assert not report.differing_at_end

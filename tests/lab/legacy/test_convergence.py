"""A solution's code is graded by the definition of convergence that its release had."""

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.lab.legacy.convergence import with_earlier_convergence
from tests.support.histories import MS, Script


def test_repairs_by_the_final_reads_still_count_for_a_solution():
    script = Script(register=False)
    script.fault("kill", ["n3"], 1_000, 8_000)
    script.final("k", script.write("c1", "k", 2_000, 2_001))
    for ms, differing in ((0, ["k"]), (900, ["k"]), (1_100, []), (1_200, [])):
        script.sample(ms, 1, *differing)
    assert analyse(script.history).findings["convergence"].verdict is Verdict.VIOLATED
    earlier = analyse(with_earlier_convergence(script.history))
    assert earlier.findings["convergence"].verdict is Verdict.VALID
    report = earlier.convergence
    assert (report.after_heal_ns, report.differing_at_heal) == (1_100 * MS, 1)
    assert not report.differing_at_end

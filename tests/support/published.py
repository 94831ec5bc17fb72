"""Publishes the results of the comparison, and checks that the published verdicts are current.

    uv run python -m tests.support.published runs/latest [--check]

After `replication compare` it rewrites the README's table, and after `replication simulate` the
verdicts in ``docs/figures.md``. With ``--check`` it fails if the verdicts differ from the published
ones, whatever they are.
"""

import argparse
import difflib
import re
from pathlib import Path

from replication.report.documents.model import plain_text
from replication.suite.claims import Outcome, judge_claim
from replication.suite.compose import fill_text
from replication.suite.results import read_results
from tests.support.manual import table
from tests.support.paths import ROOT

README, FIGURES = ROOT / "README.md", ROOT / "docs/figures.md"
MINORITY = "windows.during_minority_side.writes.ok_share"
ROWS = (
    (
        "Write bottleneck: throughput with 7 nodes, relative to 3",
        "{scaling.leader7.ratio.throughput}; sharded {scaling.sharded7.ratio.throughput}",
        "{scaling.leaderless7.ratio.throughput}; "
        "{scaling.leaderless7-hot.ratio.throughput} with one hot key",
    ),
    (
        "Read performance: median latency",
        "{reads.leader.read-p50} linearizable, {reads.local.read-p50} from a follower",
        "{reads.quorum.read-p50} with R = 2, {reads.one.read-p50} with R = 1",
    ),
    (
        "Consistency: stale reads in a network partition",
        "{partition.leader.stale-share}; {partition.local.stale-share} from followers",
        "{partition.majority.stale-share} with W = R = 2, {partition.one.stale-share} with 1",
    ),
    (
        "Conflict handling: items lost by concurrent updates",
        "{writers.cas.lost-elements-share} with compare-and-set, "
        "{writers.put.lost-elements-share} with plain puts",
        "{writers.siblings.lost-elements-share} with siblings, "
        "{writers.lww.lost-elements-share} with last-write-wins",
    ),
    (
        "Failover: requests that failed or took over 50 ms during a crash of 2 s",
        "{crash.leader.fault-failed-or-slow} if it is the leader, "
        "which stops writes for {crash.leader.write-outage}",
        "{crash.leaderless.fault-failed-or-slow}",
    ),
    (
        "The same while one node is slowed by 120 ms",
        "{slow.leader.fault-failed-or-slow} if it is the leader, "
        "otherwise {slow.follower.fault-failed-or-slow}",
        "{slow.leaderless.fault-failed-or-slow}",
    ),
    (
        "Complexity: messages and bytes per write",
        "{traffic.leader.messages} and {traffic.leader.bytes}",
        "{traffic.leaderless.messages} and {traffic.leaderless.bytes}",
    ),
    ("Example systems", "etcd, PostgreSQL, MongoDB, Redis", "Cassandra, ScyllaDB, Riak"),
    (
        "Use case: writes acknowledged on a partition's minority side",
        f"{{partition.leader.{MINORITY}}}",
        f"{{partition.majority.{MINORITY}}} with W = 2, {{partition.one.{MINORITY}}} with W = 1",
    ),
)


def readme_rows(results):
    """Yield the README's table, in which ° marks the simulated rows."""

    def row(topic, *texts):
        cells = [plain_text(fill_text(text, results)) for text in texts]
        mark = " °" if any("simulated" in cell for cell in cells) else ""
        return [topic + mark, *(re.sub(r" \((measured|simulated)\)$", "", cell) for cell in cells)]

    return table(("", "Leader-based: Raft", "Leaderless: Dynamo"), (row(*each) for each in ROWS))


def verdict_text(claim, results):
    verdict = judge_claim(claim, results)
    if verdict.outcome is not Outcome.ONLY_IF:
        return f"**{verdict.outcome.capitalize()}.**"
    return f"**Only if** {'; '.join(counter.only_if for counter, _ in verdict.conditions)}."


def verdict_rows(results):
    """Yield a table of the claims and their verdicts."""
    rows = (
        [claim.text, verdict_text(claim, results)]
        for section in results.suite.section
        for claim in section.claim
        if claim.holds
    )
    return table(("claim", "verdict"), rows)


def with_part(page, name, lines):
    """Return the text of a page with its part ``name`` replaced by ``lines``."""
    pattern = rf"(<!-- published: {name} -->\n).*?(<!-- end -->)"
    body = "\n".join(lines)
    text = page.read_text(encoding="utf-8")
    text, count = re.subn(pattern, lambda part: f"{part[1]}{body}\n{part[2]}", text, flags=re.S)
    assert count == 1, f"{page.name} has no part {name}"
    return text


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument("--check", action="store_true")
    options = parser.parse_args()
    results = read_results(options.folder)
    if any(series.measured for series in results.series.values()):
        if options.check:
            raise SystemExit("--check needs the results of `replication simulate`")
        README.write_text(with_part(README, "table", readme_rows(results)), encoding="utf-8")
        return
    published = FIGURES.read_text(encoding="utf-8")
    current = with_part(FIGURES, "verdicts", verdict_rows(results))
    if not options.check:
        FIGURES.write_text(current, encoding="utf-8")
    elif current != published:
        pages = published.splitlines(), current.splitlines()
        print(*difflib.unified_diff(*pages, "published", "simulated", n=0, lineterm=""), sep="\n")
        raise SystemExit(
            "the verdicts have changed; if that is right, publish them without --check"
        )


if __name__ == "__main__":
    main()

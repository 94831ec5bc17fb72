"""Publishes the results of the comparison, and checks that the published verdicts are current.

    uv run python -m tests.support.published runs/latest [--check]

After `replication compare` it rewrites the README's tables, and after `replication simulate` the
verdicts in ``docs/figures.md``, the README's answer and its figure. With ``--check`` it fails if
those differ from the published ones, whatever they are. After `replication compare quick` it
rewrites only the first table.
"""

import argparse
import difflib
import html
import re
import textwrap
from pathlib import Path

from replication.report.documents.html import to_html
from replication.report.documents.model import plain_text
from replication.suite.charts import plan_grid
from replication.suite.claims import Outcome, judge_claim
from replication.suite.compose import compose, without_details
from replication.suite.results import read_results
from replication.suite.text import conclusion_lines, fill_text
from replication.suite.text_grid import text_grid
from tests.support.manual import table
from tests.support.paths import ROOT
from tests.support.pictures import FIGURE, figure_svg

README, FIGURES = ROOT / "README.md", ROOT / "docs/figures.md"
WORDS_MAX, NUMBERS_MAX = 1500, 150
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
        "{reads.leader.read-p50} linearizable, {reads.local.read-p50} local",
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
    """Yield the README's table of results. A cell that was not measured says so."""

    def row(topic, *texts):
        cells = [plain_text(fill_text(text, results)) for text in texts]
        return [topic, *(cell.removesuffix(" (measured)") for cell in cells)]

    return table(("", "Leader-based: Raft", "Leaderless: Dynamo"), (row(*each) for each in ROWS))


def quick_lines(results):
    """Yield the table of the suite "quick" as a terminal shows it."""
    yield "```"
    yield from map(plain_text, text_grid(results.suite.main_charts[0], results, 80).lines)
    yield "```"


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


def answer_lines(results):
    """Yield the conclusions of the report, as a list."""
    for topic, *rest in conclusion_lines(results):
        text = f"- **{topic.text}**{plain_text(rest)}"
        yield from textwrap.wrap(text, 120, subsequent_indent="  ", break_on_hyphens=False)


def visible_words(results):
    """Return the words and numbers that the report shows before anything is expanded."""
    body = to_html(without_details(compose(results))).partition("<main>")[2].partition("</main>")[0]
    text = html.unescape(re.sub(r"<title>.*?</title>|<[^>]*>", " ", body))
    return [word for word in text.split() if re.search(r"\w", word)]


def require_short_report(results):
    words = visible_words(results)
    numbers = sum(bool(re.search(r"\d", word)) for word in words)
    if len(words) > WORDS_MAX or numbers > NUMBERS_MAX:
        limits = f"{WORDS_MAX} and {NUMBERS_MAX}"
        raise SystemExit(
            f"the report shows {len(words)} words and {numbers} numbers, over {limits}"
        )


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
    require_short_report(results)
    if any(series.measured for series in results.series.values()):
        if options.check:
            raise SystemExit("--check needs the results of `replication simulate`")
        README.write_text(with_part(README, "quick", quick_lines(results)), encoding="utf-8")
        if results.suite.section:
            README.write_text(with_part(README, "table", readme_rows(results)), encoding="utf-8")
        return
    current = {
        FIGURES: with_part(FIGURES, "verdicts", verdict_rows(results)),
        README: with_part(README, "answer", answer_lines(results)),
        FIGURE: figure_svg(plan_grid(results.suite.figure, results)),
    }
    for page, text in current.items():
        if not options.check:
            page.write_text(text, encoding="utf-8")
        elif text != (published := page.read_text(encoding="utf-8")):
            lines = published.splitlines(), text.splitlines()
            for line in difflib.unified_diff(*lines, "published", "simulated", n=0, lineterm=""):
                print(line[:300])
            raise SystemExit(f"{page.name} is outdated; if that is right, publish without --check")


if __name__ == "__main__":
    main()

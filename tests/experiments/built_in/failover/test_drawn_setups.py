"""For drawn setups, no anomaly of any run is missing from the page, and all formats agree."""

import html
import re
from random import Random
from xml.etree.ElementTree import fromstring

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.experiments.built_in.failover.cells import describe_anomaly
from replication.experiments.built_in.failover.page import FailoverPage as Page
from replication.experiments.built_in.failover.page import cell_lines
from replication.experiments.built_in.shared import outputs, storage
from replication.report.documents.html import to_html
from replication.report.documents.markdown import to_markdown
from replication.report.documents.model import plain_text
from replication.report.documents.terminal import blocks_to_text
from replication.report.storage.run_directory import read_findings
from tests.support.harness.failover_page import limit, plan, simulate

pytestmark = pytest.mark.long
PLACES = [
    "",
    "zones = 3",
    'regions = ["Paris", "<b>Rome</b>"]\nround_trips = { Paris."<b>Rome</b>" = "20ms" }',
    'regions = ["Paris", "Dublin", "London"]',
]
LEADERS = ["raft", "primary_backup", "multi_leader", "like:etcd", "like:redis-sentinel"]
LEADERLESS = ["dynamo", "dynamo", "like:cassandra", "like:riak"]
WORKLOADS = ["", "read_before_write = true", 'kind = "counter"', 'kind = "set"']
LIMITS = [
    "",
    limit("lost-writes", equals=0) + limit("stale-reads", equals=0),
    limit("write-p90", below="30ms") + limit("writes-acknowledged", above="99%"),
    limit("write-outage", below="400ms") + '[[expect]]\ncheck = "durability"',
]
ANOMALIES = "lost-writes", "lost-updates", "stale-reads", "refused-conflicts"


def draw_setup(rng):
    leader, leaderless = rng.choice(LEADERS), rng.choice(LEADERLESS)
    text = f'[cluster]\nnodes = {rng.choice([3, 4])}\n{rng.choice(PLACES)}\nleader = "{leader}"\n'
    text += f'leaderless = "{leaderless}"\n'
    if leader == "primary_backup":
        text += '[leader.primary_backup]\nmode = "async"\n'
    if leaderless == "dynamo":
        text += f"[leaderless.dynamo]\nw = {rng.choice([1, 2])}\nr = {rng.choice([1, 2])}\n"
    text += '[workload]\narrival = { kind = "open", rate = "60/s" }\nkeys = { count = 12 }\n'
    text += f'route = "{rng.choice(["follow", "plain"])}"\n{rng.choice(WORKLOADS)}\n'
    return text + rng.choice(LIMITS)


def words(text):
    return re.findall(r"[\w%.]+", text)


@pytest.mark.parametrize(
    "seed", [pytest.param(n, marks=[pytest.mark.extended] * (n > 2)) for n in range(1, 41)]
)
def test_no_anomaly_is_missing_and_all_formats_agree(tmp_path, seed):
    rng = Random(seed)
    text = draw_setup(rng)
    faults = sorted({case.id.partition(".")[0] for case in plan(tmp_path, text)[1].cases})
    partition = rng.choice([name for name in faults if "isolation" in name])
    page = simulate(tmp_path, text, [partition, rng.choice(faults)], seeds=range(seed, seed + 2))
    for case in page.report.cases:
        cells = [cells[case.column] for row, cells in page.table.items() if row.fault == case.fault]
        for run in case.runs:
            [side] = read_findings(tmp_path / "runs" / run.folder).sides.values()
            for metric in ANOMALIES:
                own = [each.anomalies[metric] for each in run.groups if metric in each.anomalies]
                assert sum(each.count for each in own) == (metric_value(side, metric) or 0)
                shown = 0
                for cell in cells:
                    counts = [o.anomalies[metric] for o in cell.outcomes if metric in o.anomalies]
                    texts = [line.text for line in cell.lines]
                    printed = [
                        c
                        for c in counts
                        if any(t.startswith(describe_anomaly(metric, c)) for t in texts)
                    ]
                    shown += max((each.count for each in printed), default=0)
                assert shown >= (metric_value(side, metric) or 0), (case.id, metric)

    document = outputs.compose(tmp_path, page)
    as_html, markdown = to_html(document), to_markdown(document).replace("\\", "")
    terminal = blocks_to_text(page.blocks(), 80)
    assert "<b>Rome" not in as_html
    # A command or a line of TOML is never wrapped, so that it can be pasted.
    long_lines = {line.strip() for line in terminal.splitlines() if len(line) > 80}
    assert {line for line in long_lines if not line.startswith("accept = [")} <= {
        *page.report.alternatives,
        *(each.command for each in page.report.examples),
    }
    assert not re.search(r"≤ ?\d|partial|normal", terminal)
    visible = html.unescape(re.sub(r"<[^>]+>", "", as_html))
    exported, suites = page.as_json(page.verdict, []), fromstring(page.as_junit())
    for answer, column, suite in zip(page.answers, exported["columns"], suites, strict=True):
        outputs_of_cases = "\n".join(suite.itertext())
        for cell, stored in zip(answer.cells, column["cells"], strict=True):
            lines = [plain_text(line) for line in cell_lines(cell)]
            assert stored["lines"] == lines
            for line in lines:
                assert line in visible
                assert line in markdown.replace("**", "")
                assert line in outputs_of_cases
                assert {*words(line)} <= {*words(terminal)}
            is_missed = any(each["verdict"] == "violated" for each in stored["limits"].values())
            assert is_missed == any(" MISSED" in line for line in lines)
        assert (suite.get("failures") != "0") == (answer.verdict == "violated")
    assert Page(storage.read_report(tmp_path)).blocks() == page.blocks()

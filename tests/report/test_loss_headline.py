"""Whatever loses acknowledged writes, the first lines of every format give their number and why."""

import re
from dataclasses import replace
from pathlib import Path
from random import Random
from xml.etree import ElementTree

import pytest

from replication.analysis.checks.loss_causes import LossCause
from replication.analysis.findings import RunFindings, findings_to_json
from replication.analysis.metrics.lookup import metric_value
from replication.report.documents.markdown import blocks_to_markdown, to_markdown
from replication.report.outputs import markdown, summary_blocks
from replication.report.pages.junit import junit_xml
from replication.report.pages.run_report import all_results
from replication.report.pages.sweep_report import sweep_report
from tests.support.own_scenarios import simulate_text, summary_text

SCENARIO = """
measures = {measures}
{answer}
fault = [{faults}]
run = {{ side = "{side}", duration = "2s", warmup = "0s", settle = "2s" }}
cluster.nodes = 3
{settings}
workload.arrival = {{ kind = "open", rate = "{rate}/s" }}
workload.mix = {{ put = 1.0 }}
workload.keys.pick = "unique"
"""
# The side, its settings, the faults, and a phrase of the cause.
LOSSES = [
    (
        "leaderless",
        "leaderless.dynamo.w = 1\ncluster.zones = 3",
        '{ kind = "partition", target = "zone-1", at = "300ms", for = "700ms" }, '
        '{ kind = "wipe", target = "zone-1", at = "900ms", for = "200ms" }',
        "1 disk was lost and a write is acknowledged on 1 disk",
    ),
    (
        "leader",
        'cluster.leader = "primary_backup"\nleader.primary_backup.mode = "async"',
        '{ kind = "loss", target = "leader", at = "250ms", for = "400ms", loss = 1.0 }, '
        '{ kind = "kill", target = "leader", at = "450ms" }',
        "a new leader lacked them",
    ),
    (
        "leaderless",
        'cluster.sync = "off"',
        '{ kind = "disk", effect = "lose-unsynced", target = "all", at = "600ms" }',
        "they had not been synced to disk",
    ),
    (
        "leaderless",
        "",
        '{ kind = "wipe", target = "all", at = "600ms", for = "200ms" }',
        "3 disks were lost and a write is acknowledged on 2 disks",
    ),
]
TEMPLATES = ["", "[{system} took {write-p50}].", "[{system} lost {lost-writes:write}]."]
MEASURES = ["[]", '["write-p99"]', '["lost-writes"]']
FIRST_CHARACTERS = 400  # five lines of a terminal


def outputs(runs: list[RunFindings]) -> dict[str, str]:
    texts = {
        "terminal": summary_text(*runs),
        "brief": blocks_to_markdown(summary_blocks(runs, brief=True)),
        "markdown": markdown(runs),
    }
    if len(runs) > 1:
        return texts | {"page": to_markdown(sweep_report(runs))}
    [run] = runs
    page = Path(run.folder or "", "report.html").read_text(encoding="utf-8")
    junit = ElementTree.fromstring(junit_xml(run)).find("testsuite/properties/property")
    assert junit is not None
    return texts | {
        "full": blocks_to_markdown(all_results(run)),
        "full markdown": markdown(runs, full=True),
        "html": re.sub(r"<[^>]*>", " ", page[page.index("<h1") :]),
        "json": findings_to_json(run),
        "junit": junit.attrib["value"],
    }


@pytest.mark.long
@pytest.mark.parametrize("seed", range(12))
def test_the_first_lines_of_every_format_give_the_loss(seed: int, tmp_path: Path) -> None:
    rng = Random(seed)
    side, settings, faults, cause = LOSSES[seed % len(LOSSES)]
    template = rng.choice(TEMPLATES)
    text = SCENARIO.format(
        measures=rng.choice(MEASURES),
        answer=f'answer = "{template}"' if template else "",
        side=side,
        settings=settings,
        faults=faults,
        rate=rng.randint(50, 80),
    )
    shape = ("one run", "seeds", "variants")[seed % 3]
    seeds = rng.sample(range(1, 1000), 1 if shape == "one run" else 2)
    runs = simulate_text(tmp_path, text, seeds, keep=shape == "one run")
    if shape == "variants":
        runs = [replace(run, name=f"mine:{name}") for run, name in zip(runs, "ab", strict=True)]
    lost = max(run.sides[side].conflicts.lost_count or 0 for run in runs)
    assert lost > 0
    for name, output in outputs(runs).items():
        start = " ".join(output.split())[:FIRST_CHARACTERS]
        assert re.search(rf"lost {lost} (of \d+ acknowledged )?write", start), name
        assert f"because {cause}" in start, name


UNREPLICATED = '{ kind = "loss", target = "leader", at = "250ms", for = "200ms", loss = 1.0 }, '
POWER_LOSS = '{{ kind = "disk", effect = "lose-unsynced", target = "{}", at = "450ms"{} }}'
ARRIVAL = '{ kind = "open", rate = "60/s" }'
RESTART = ', for = "100ms"'


@pytest.mark.long
@pytest.mark.parametrize(
    ("sync", "faults", "cause"),
    [
        ("always", UNREPLICATED + POWER_LOSS.format("leader", ""), LossCause.ROLLED_BACK),
        ("off", UNREPLICATED + POWER_LOSS.format("leader", ""), LossCause.ROLLED_BACK),
        (
            "always",
            UNREPLICATED + '{ kind = "wipe", target = "leader", at = "450ms", for = "1s" }',
            LossCause.ROLLED_BACK,
        ),
        ("off", POWER_LOSS.format("all", RESTART), LossCause.LOST_DISK),
    ],
    ids=["synced", "unsynced", "wiped", "replicated but unsynced"],
)
def test_a_disk_is_blamed_only_for_writes_that_a_failover_would_have_kept(
    sync: str, faults: str, cause: LossCause, tmp_path: Path
) -> None:
    settings = f'{LOSSES[1][1]}\ncluster.sync = "{sync}"'
    text = SCENARIO.format(
        measures="[]", answer="", side="leader", settings=settings, faults=faults, rate=60
    )
    [run] = simulate_text(tmp_path, text, [1])
    assert [*run.sides["leader"].conflicts.losses_by_cause] == [cause]
    assert ("a new leader lacked them" in run.answer) == (cause is LossCause.ROLLED_BACK)
    assert ("synced to disk" in run.answer) == (cause is LossCause.LOST_DISK)


@pytest.mark.long
def test_a_power_loss_is_the_cause_of_rafts_missing_increments_despite_an_election(tmp_path):
    text = f"""
        run = {{ side = "leader", duration = "2s", warmup = "100ms" }}
        cluster = {{ nodes = 3, sync = "off" }}
        workload = {{ kind = "counter", update = "type", keys.count = 2, arrival = {ARRIVAL} }}
        fault = [{POWER_LOSS.format("all", RESTART)}]
    """
    [run] = simulate_text(tmp_path, text, [1])
    assert metric_value(run.sides["leader"], "lost-writes")
    assert "synced to disk" in run.answer

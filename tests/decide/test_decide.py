"""Needs in, advice out: opposite needs get different answers, each with its runs and systems."""

import re
from dataclasses import replace
from functools import cache
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import measure, written
from replication.cli import decide
from replication.decide.candidates import Candidate, candidates, leaders, region_of
from replication.decide.measure import decide as run_trials
from replication.decide.needs import (
    QUESTIONS,
    Needs,
    make_needs,
    needs_toml,
    read_needs,
    understood,
)
from replication.decide.page import page, sentences
from replication.decide.products import _all, command, settings, systems
from replication.decide.recommend import Advice, advise
from replication.decide.trials import (
    CRASH,
    RATE_MAX,
    WELL,
    Trial,
    figure,
    tables,
)
from replication.errors import ConfigError
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.report import run_directory
from replication.simulation.execute import simulate
from tests.support.findings_sample import leader_crash

# What each candidate measures here: the longest outage, a write and a read, in milliseconds.
MEASURED = {
    "consensus": (1_500, 1.5, 0.9),
    "synchronous": (24_000, 1.5, 0.4),
    "asynchronous": (24_000, 1.1, 0.4),
    "quorum-merged": (60, 1.2, 0.5),
    "quorum-last": (60, 1.2, 0.5),
    "leaders-merged": (20, 0.9, 0.4),
    "leaders-last": (20, 0.9, 0.4),
}
OCEANS = ("eu-central", "us-east", "ap-southeast")


crashed = cache(leader_crash)


def trials_of(each: Candidate) -> list[Trial]:
    run, (outage_ms, write_ms, read_ms) = crashed(), MEASURED[each.key]
    side = run.sides["leader"]
    writes = replace(side.availability["writes"], longest_outage_ns=outage_ms * 1_000_000)
    side = replace(
        side,
        writes=replace(side.writes, p50_ms=write_ms, p99_ms=write_ms),
        reads=replace(side.reads, p50_ms=read_ms, p99_ms=read_ms),
        availability={**side.availability, "writes": writes},
        driver=replace(side.driver, planned=100, sent=100, clients=1_000),
    )
    return [Trial(WELL, run, side), Trial(CRASH, run, side)]


def advised(needs: Needs) -> Advice:
    return advise(needs, {each: trials_of(each) for each in candidates(needs)})


@pytest.mark.parametrize(
    ("needs", "expected"),
    [
        (Needs(), "consensus"),
        (Needs(longest_outage_ns=60 * 10**9), "synchronous"),
        (Needs(longest_outage_ns=60 * 10**9, may_lose_writes=True), "synchronous"),
        (Needs(can_merge=True, longest_outage_ns=300_000_000), "quorum-merged"),
        (Needs(can_merge=True, together=True), "consensus"),
        (Needs(may_lose_writes=True, may_read_stale=True, can_merge=True), "leaders-merged"),
        (Needs(may_lose_writes=True, may_read_stale=True), "leaders-last"),
    ],
    ids=["ledger", "patient ledger", "forgetful ledger", "cart", "bank", "offline cart", "cache"],
)
def test_opposite_needs_get_different_advice(needs: Needs, expected: str) -> None:
    advice = advised(needs)
    assert advice.advised.key == expected
    assert not advice.missed
    assert sentences(advice)[0] in page(advice)


def test_it_is_said_what_would_change_the_advice() -> None:
    told = "\n".join(sentences(advised(Needs())))
    assert "If writes may stop for 33 s: PostgreSQL with Patroni (" in told  # RDS takes longer
    assert "A write takes 1.50 ms, a read 400 µs" in told
    cart = "\n".join(sentences(advised(Needs(can_merge=True))))
    assert "all must agree who was first or two values must change together: etcd" in cart


def test_it_is_said_what_a_power_cut_takes() -> None:
    advice = advised(Needs(can_merge=True, longest_outage_ns=300_000_000))
    words = "with Cassandra: A write is synced up to 10 s after it is acknowledged, so a power cut "
    assert words in "\n".join(sentences(advice))
    assert words in page(advice)


def test_the_place_of_a_leader_is_named() -> None:
    told = "\n".join(sentences(advised(Needs(regions=OCEANS, longest_outage_ns=60 * 10**9))))
    assert "Keep the leader in Frankfurt" in told
    cart = Needs(regions=OCEANS, can_merge=True, may_read_stale=True)
    assert "with the leader in Frankfurt." in "\n".join(sentences(advised(cart)))


def test_needs_that_nobody_meets_are_named() -> None:
    advice = advised(Needs(longest_outage_ns=10_000_000))
    assert "Nothing meets all your needs" in "\n".join(sentences(advice))
    assert [need.words for need in advice.missed] == ["writes go on within 0.01 s after a crash"]


def test_a_machine_that_burns_takes_no_acknowledged_write_with_it() -> None:
    """Several leaders answer before anybody else has the write, whatever they promise of it."""
    needs = Needs(can_merge=True, may_read_stale=True)
    lossless = next(each for each in advised(needs).needs if each.words.startswith("no acknowl"))
    safe = {each.key for each, met in lossless.met_by.items() if met}
    assert safe == {"consensus", "synchronous", "quorum-merged"}


def test_needs_change_settings() -> None:
    strict, lax = candidates(Needs()), candidates(Needs(may_read_stale=True, may_lose_writes=True))
    assert [each.settings.get("default_read") for each in strict[:2]] == ["linearizable", "primary"]
    assert {each.settings.get("default_read") for each in lax[:3]} == {"local"}
    quorums = [(each.settings["w"], each.settings["r"]) for each in (strict[3], lax[3])]
    assert quorums == [(2, 2), (1, 1)]
    assert candidates(Needs(w=3, r=1))[3].settings["w"] == 3
    example = make_needs({"n": 3, "w": 2, "r": 2, "may_read_stale": True}, "x")
    assert candidates(example)[3].settings["r"] == 1


def test_the_leader_is_where_the_ways_are_shortest() -> None:
    """With two towns it is the one with two of the three nodes: the other waits for the line."""
    for regions in (("eu-west", "us-east"), OCEANS, ("ap-southeast", "eu-central", "us-east")):
        needs = Needs(regions=regions)
        first = leaders(needs)[0]
        assert region_of(needs, first) == ("eu-west" if len(regions) == 2 else "eu-central")
        assert [each.settings["priority"] for each in candidates(needs)[:3]] == (
            [", ".join(leaders(needs))] * 3
        )


@pytest.mark.parametrize("rate", [10, 2_400, 50_000])
@pytest.mark.parametrize("regions", [(), OCEANS, ("sa-east", "ap-southeast", "eu-north")])
def test_no_operation_waits_for_its_client(rate: int, regions: tuple[str, ...]) -> None:
    """There are as many clients as operations are under way (Little's law), and some more."""
    needs = Needs(regions=regions, reads_per_s=rate // 2, writes_per_s=rate // 2, keys=10_000)
    plan = read_scenario(tables(needs, candidates(needs)[0], WELL), "x", "x").plan
    assert plan.cautions == ()
    assert len(plan.workload.key_names()) == 10_000
    assert plan.scenario["workload"]["arrival"]["rate"] == f"{min(rate, RATE_MAX)}/s"


@pytest.mark.long
@pytest.mark.parametrize(
    "needs",
    [
        Needs(("eu-central", "us-east", "ap-southeast"), reads_per_s=500, writes_per_s=100),
        Needs(reads_per_s=500, writes_per_s=100),
    ],
    ids=["three regions", "one data centre"],
)
@pytest.mark.parametrize("number", [0, 1, 3], ids=["consensus", "synchronous", "quorum"])
def test_latencies_are_those_of_an_ordinary_simulation(needs: Needs, number: int) -> None:
    """With other gaps between operations, more clients and another seed."""
    each = candidates(needs)[number]
    measured = tables(needs, each, WELL)
    ordinary = tables(needs, each, WELL)
    ordinary["run"] |= {"duration": "4s", "warmup": "2s", "operation_timeout": "4s"}
    ordinary["workload"]["arrival"] = {"kind": "open", "rate": "600/s"}
    found = []
    for raw, seed in ((measured, 1), (ordinary, 2)):
        plan = replace(read_scenario(raw, each.key, "test").plan, seed=seed)
        found.append(analyse(simulate(plan, Family(each.side), load_only=True).history))
    one, other = found
    assert one.writes.p50_ms == pytest.approx(other.writes.p50_ms, rel=0.1)
    assert one.reads.p50_ms == pytest.approx(other.reads.p50_ms, rel=0.1)
    if each.has_leader and needs.regions:
        assert one.leader_regions == other.leader_regions == ["eu-central"]


@pytest.mark.long
@pytest.mark.parametrize("key", ["consensus", "synchronous", "quorum-last"])
def test_the_crash_trial_resolves_a_failover_and_invents_none(key: str) -> None:
    needs = Needs()
    [candidate] = [found for found in candidates(needs) if found.key == key]
    plan = read_scenario(tables(needs, candidate, CRASH), key, "the needs").plan
    side = analyse(simulate(plan, Family(candidate.side)).history)
    outage_ns, resolution_ns = (measure(side, f"write-outage{end}") for end in ("", "-resolution"))
    assert outage_ns is not None
    assert resolution_ns is not None
    assert outage_ns > 4 * resolution_ns if candidate.has_leader else outage_ns == 0


def test_a_run_in_which_operations_waited_for_clients_gives_no_figure() -> None:
    trial = trials_of(candidates(Needs())[0])[0]
    assert figure([trial], WELL, "write-p50").value == 1.5
    kept = trial.side.driver
    for driver in (replace(kept, planned=10**7, sent=10**7), replace(kept, sent=99)):
        late = replace(trial, side=replace(trial.side, driver=driver))
        assert figure([late], WELL, "write-p50").value is None


def test_a_figure_is_the_median_of_all_seeds_and_leads_to_its_run() -> None:
    trials = [trials_of(candidates(Needs())[0])[0] for _ in range(5)]
    for trial, took_ms in zip(trials, (5, 1, 4, 2, 3), strict=True):
        trial.side.writes.p50_ms = took_ms
    found = figure(trials, WELL, "write-p50")
    assert (found.value, found.worst, found.trial) == (3, 5, trials[4])


def test_each_system_has_its_setting_and_a_command_that_runs() -> None:
    keys = {each.key for each in candidates(Needs())}
    assert {key for system in _all() for key in system.like} == keys
    for needs in (Needs(longest_outage_ns=10**12), Needs(regions=OCEANS, may_read_stale=True)):
        for each in candidates(needs):
            found = systems(needs, each)
            assert 1 <= len(found) <= 3
            for system in found:
                assert system.source
                assert "{" not in settings(needs, system).replace("{ w:", "")
                words = command(needs, each, system).split()
                if words:
                    assert words[:5:2] == ["replication", "real-crash", "leader"] or (
                        words[4] == "leaderless"
                    )
                    side, name = words[4], words[6]
                    changes = [f"cluster.{side}={name}", *words[8::2]]
                    backend = api.load_scenario("real-crash", changes).plan.backends
                    assert name in [choice.name for choice in backend.values()]


def test_a_system_that_replaces_its_leader_too_late_is_not_named() -> None:
    consensus = candidates(Needs())[0]
    for limit_s, names in ((3, ["etcd"]), (10, ["etcd", "CockroachDB"])):
        found = systems(Needs(longest_outage_ns=limit_s * 10**9), consensus)
        assert [each.name for each in found] == names


FIGURE = re.compile(r'<a href="(.+?)/report.html" data-measure="(.+?)" title="(.+?)">(.+?)</a>')


@pytest.mark.long
def test_every_figure_of_a_page_is_found_in_the_run_that_it_leads_to(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def few(needs: Needs) -> tuple[Candidate, ...]:
        return candidates(needs)[::5]

    monkeypatch.setattr(api, "candidates", few)
    monkeypatch.setattr(api, "SEEDS", 3)
    needs = Needs(regions=OCEANS[:2], reads_per_s=50, writes_per_s=50, keys=50, can_merge=True)
    advice, path = run_trials(needs, tmp_path, lambda _: None, seed=3, workers=1)
    text = path.read_text()
    figures = FIGURE.findall(text)
    assert len(figures) == 4 * 2
    for folder, name, with_range, median in figures:
        findings = run_directory.read_findings(path.parent / folder)
        [side] = findings.sides.values()
        assert written(name, measure(side, name)) == median
        assert with_range.startswith(median)
    assert {each.run.seed for each in advice.trials[advice.advised]} == {3, 4, 5}
    assert advice.traffic is not None
    assert (advice.traffic.value or 0) > 0
    assert [each.verdict for each in run_directory.list_runs(tmp_path)] == ["valid"]
    for found in re.findall(r"replication simulate (\S+) --seed 3", text):
        assert api.load_scenario(found).plan.cautions == ()


def test_needs_are_read_as_people_type_them() -> None:
    keys = {each.name: each for each in QUESTIONS}
    for name, text, expected in (
        ("regions", "Frankfurt, eu-west-1 and Tokyo", ["eu-central", "eu-west", "ap-northeast"]),
        ("regions", "us-east eu-west", ["us-east", "eu-west"]),
        ("regions", "São Paulo", ["sa-east"]),
        ("regions", "", []),
        ("reads_per_s", "2,000", 2_000),
        ("reads_per_s", "10k", 10_000),
        ("writes_per_s", "400/s", 400),
        ("value_bytes", "2 KB", 2_048),
        ("longest_outage", "1 minute", "1m"),
        ("longest_outage", "10 sec", "10s"),
        ("may_read_stale", "Yes", True),
        ("may_read_stale", "n", False),
    ):
        assert understood(keys[name], text) == expected, text
    for name, text, words in (
        ("regions", "Atlantis", "the way to Atlantis is not known. Known are"),
        ("reads_per_s", "2.000", "a dot could be either"),
        ("longest_outage", "30", 'expected "30 s" or "30 minutes"'),
        ("longest_outage", "soon", "is no time"),
        ("may_read_stale", "maybe", "neither yes nor no"),
    ):
        with pytest.raises(ValueError, match=re.escape(words)):
            understood(keys[name], text)


def test_every_mistake_in_a_file_is_told_at_once() -> None:
    with pytest.raises(ConfigError) as caught:
        make_needs({"read_per_s": 1, "can_merge": "maybe", "w": 4, "longest_outage": "soon"}, "x")
    told = "\n".join(caught.value.problems)
    for words in ("did you mean", "neither yes nor no", "at most n = 3", "longest_outage"):
        assert words in told
    own = {"oslo": {"paris": "30ms"}, "rome": {"paris": "20ms"}}
    with pytest.raises(ConfigError, match="none between oslo and rome"):
        make_needs({"regions": ["oslo", "rome"], "round_trips": own}, "x")
    assert "can_merge = false" in needs_toml()


def test_regions_of_ones_own_keep_their_names() -> None:
    own = {"frankfurt": {"virginia": "92ms"}}
    needs = make_needs({"regions": ["Frankfurt", "virginia"], "round_trips": own}, "x")
    assert needs.regions == ("frankfurt", "virginia")
    assert needs.distances_ns["virginia", "frankfurt"] == 92_000_000


def test_a_wrong_answer_is_asked_again_and_the_others_are_kept(tmp_path: Path) -> None:
    kept = tmp_path / "runs" / "needs.toml"

    @click.command()
    def ask() -> None:
        decide._ask(kept)

    typed = ["Atlantis", "Frankfurt, Virginia", "2,000", "400", "", "", "1", "1 minute"]
    answer = CliRunner().invoke(ask, input="\n".join([*typed, "no", "yes", "y", "n", ""]))
    assert answer.exit_code == 0, answer.output
    assert "the way to Atlantis is not known" in answer.output
    assert 'expected "1 s" or "1 minutes"' in answer.output
    expected = Needs(("eu-central", "us-east"), None, 2_000, 400, longest_outage_ns=60 * 10**9)
    assert read_needs(kept) == replace(expected, may_read_stale=True, can_merge=True)

    cut_short = CliRunner().invoke(ask, input="Tokyo\n")  # the next call begins with the others
    assert "eu-central, us-east" in cut_short.output
    assert read_needs(kept).regions == ("ap-northeast",)
    assert read_needs(kept).reads_per_s == 2_000

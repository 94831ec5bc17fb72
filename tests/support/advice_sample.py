"""Invented trial results, from which tests get the advice of ``decide`` without simulating."""

from collections.abc import Sequence
from dataclasses import replace
from functools import cache

from replication.addons.decide.candidates import Candidate, candidates
from replication.addons.decide.conclusion import headline
from replication.addons.decide.needs import Needs
from replication.addons.decide.page import explanation, summary
from replication.addons.decide.recommend import Advice, advise
from replication.addons.decide.trials import CRASH, FAULT_FREE, Trial, Trials
from replication.report.documents.model import Heading
from replication.report.documents.terminal import blocks_to_text
from tests.support.findings_sample import leader_crash

# Fake results per candidate: longest outage, write latency and read latency, in milliseconds.
MEASURED = {
    "consensus": (1_500, 1.5, 0.9),
    "leases": (4_000, 1.5, 0.6),
    "synchronous": (24_000, 1.5, 0.4),
    "asynchronous": (24_000, 1.1, 0.4),
    "quorum-merged": (0, 1.2, 0.5),
    "quorum-last": (0, 1.2, 0.5),
    "leaders-merged": (0, 0.9, 0.4),
    "leaders-last": (0, 0.9, 0.4),
}
THREE_CONTINENTS = ("eu-central", "us-east", "ap-southeast")


cached_crash_run = cache(leader_crash)


def design_of(needs: Needs, key: str) -> Candidate:
    return next(candidate for candidate in candidates(needs) if candidate.key == key)


def fake_trials(candidate: Candidate) -> list[Trial]:
    return trials_with(*MEASURED[candidate.key])


def trials_with(outage_ms: int, write_ms: float = 1, read_ms: float = 1) -> list[Trial]:
    run = cached_crash_run()
    side = run.sides["leader"]
    writes = replace(side.availability["writes"], longest_outage_ns=outage_ms * 1_000_000)
    side = replace(
        side,
        simulated=True,
        writes=replace(side.writes, p50_ms=write_ms, p99_ms=write_ms),
        reads=replace(side.reads, p50_ms=read_ms, p99_ms=read_ms),
        availability={**side.availability, "writes": writes},
        driver=replace(side.driver, planned=100, sent=100, clients=1_000),
    )
    return [Trial(FAULT_FREE, run, side), Trial(CRASH, run, side)]


def fake_source(_: Needs, wanted: Sequence[Candidate]) -> Trials:
    return {candidate: fake_trials(candidate) for candidate in wanted}


@cache
def advice_for(needs: Needs) -> Advice:
    return advise(needs, fake_source(needs, candidates(needs)), fake_source)


def output_for(needs: Needs) -> str:
    return printed(advice_for(needs))


def printed(advice: Advice) -> str:
    """Return the summary and the explanation as text, without line breaks."""
    return " ".join((screen(advice) + blocks_to_text(explanation(advice))).split())


def screen(advice: Advice) -> str:
    """Return the terminal's output, without the path of the report."""
    return blocks_to_text([Heading(headline(advice)), *summary(advice)])

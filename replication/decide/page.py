"""Output of ``replication decide``: the recommendation, its reasons, confidence and cost."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from replication.analysis.metrics.lookup import written
from replication.decide.candidates import Candidate, leaders, nodes, region_of
from replication.decide.products import System, command, settings, systems
from replication.decide.recommend import Advice, Other
from replication.decide.trials import (
    CRASH,
    CRASH_WRITES,
    SEEDS,
    WELL,
    Figure,
    figure,
    rate_measured,
)
from replication.plan.faults import listing
from replication.plan.metrics import find_measure
from replication.plan.regions import CALLED, SOURCE
from replication.report import formats
from replication.report.page import environment
from replication.report.rows import with_range

MONTH_S = 30 * 24 * 3600
# Rows of the table that compares all candidates: (label, trial, metric).
ROWS = (
    ("Write latency (median)", WELL, "write-p50"),
    ("Read latency (median)", WELL, "read-p50"),
    ("Write outage after a crash", CRASH, "write-outage"),
    ("Fraction of the load on the busiest node", WELL, "busiest-node"),
)


@dataclass(frozen=True, slots=True)
class Answer:
    question: str
    sentences: Sequence[str]


def sentences(advice: Advice) -> list[str]:
    """Return the recommendation as lines of terminal output."""
    lines = [headline(advice), *caution(advice)]
    for answer in answers(advice):
        lines += ["", answer.question, *(f"  {sentence}" for sentence in answer.sentences)]
    lines += ["", "Systems"]
    for system in systems(advice.work, advice.advised):
        lines.append(f"  {system.name}: {settings(advice.work, system)} ({system.source})")
        verify = command(advice.work, advice.advised, system)
        lines += [f"    test it: {verify}"] if verify else []
    return lines


def headline(advice: Advice) -> str:
    """Return the recommendation in one sentence."""
    design = _lower(advice.advised.name)
    products = _names(advice, advice.advised)
    return f"Use {products}: {design}." if products else f"Use {design}."


def caution(advice: Advice) -> Iterator[str]:
    """Yield a warning if the measured request rate is below the required one."""
    needed, had = advice.work.rate, rate_measured(advice.work, real=not _simulated(advice))
    if had < needed:
        yield (
            f"Measured at {had:,} of your {needed:,} operations per second, because a higher rate "
            "would saturate one simulated machine. If it would saturate yours too, shard the "
            "data over several clusters or use a system that does; these results then apply to "
            "each shard."
        )


def answers(advice: Advice) -> list[Answer]:
    """Return the four questions with their answers."""
    return [
        Answer("Why?", list(_why(advice))),
        Answer("How reliable is this result?", list(_how_sure(advice))),
        Answer("What does it cost?", list(_cost(advice))),
        Answer("What would change the recommendation?", list(_change(advice))),
    ]


def _why(advice: Advice) -> Iterator[str]:
    best = advice.advised
    if advice.missed:
        missed = "; ".join(need.words for need in advice.missed)
        yield (
            "No design meets all your requirements. This one comes closest, but does not meet: "
            f"{missed}."
        )
    else:
        yield (
            "It meets all your requirements, and no other design that meets them is clearly faster."
        )
    yield f"{_takes(advice, best)}."
    if 1 < len(nodes(advice.work)) == len(advice.work.regions) and best.copies > 1:
        yield (
            "A write waits until a second region has stored it, so it survives the loss of one "
            "region."
        )
    met = [need.words for need in advice.needs if need.asked and need.met_by[best]]
    if met:
        yield f"{_upper('; '.join(met))}."
    if location := _leader_place(advice, best):
        yield (
            f"Place the leader in {location}, which has the shortest round trips to the other "
            "regions."
        )


def _how_sure(advice: Advice) -> Iterator[str]:
    work = advice.work
    times = f"with {SEEDS} seeds" if _simulated(advice) else "once, on real processes"
    yield (
        f"{'Simulated' if _simulated(advice) else 'Measured'} {times}, at "
        f"{rate_measured(work, real=not _simulated(advice)):,} operations per second on "
        f"{work.keys:,} keys. Brackets show the lowest and highest median."
    )
    if work.regions and not work.round_trips:
        yield f"Round-trip times are {SOURCE}; to use your own, set round_trips in a file."
    yield (
        "These runs measure the design, not the products. To test a product, use the commands "
        "below."
    )


def _cost(advice: Advice) -> Iterator[str]:
    work, best = advice.work, advice.advised
    machines = len(nodes(work))
    spread = f" in {len(work.regions)} regions" if len(work.regions) > 1 else ""
    copies = work.n if best.backend == "dynamo" else machines
    stored = formats.byte_count(copies * work.keys * work.value_bytes)
    yield (
        f"{machines} machines{spread}. Each value is stored on {copies} of them, {stored} in total."
    )
    idle_memory = [
        f"{system.name} about {system.memory_mb} MB"
        for system in systems(work, best)
        if system.memory_mb
    ]
    if idle_memory:
        yield f"Memory per empty node: {listing(idle_memory)}."
    yield from _in_the_dark(advice)
    if advice.traffic is not None and advice.traffic.value is not None:
        per_month = advice.traffic.value * work.rate * MONTH_S / 1e9
        yield (
            f"Cross-region traffic, which cloud providers charge for, is {per_month:,.0f} GB per "
            f"month ({_text(advice.traffic)} per operation)."
        )


def _in_the_dark(advice: Advice) -> Iterator[str]:
    """Describe each product's data loss when all machines lose power at once."""
    for system in systems(advice.work, advice.advised):
        if system.synced is not None:
            yield f"If all machines lose power at once, with {system.name}: {system.synced.words}"


def _change(advice: Advice) -> Iterator[str]:
    for alternative in advice.others:
        yield _other(advice, alternative)
    if not advice.others:
        yield "Nothing: this design remains the best with any other answers."


def _other(advice: Advice, each: Other) -> str:
    conditions = (
        " and ".join(need.without[each.candidate] for need in each.dropped)
        if each.dropped
        else " or ".join(need.strictly for need in each.added)
    )
    products = _names(advice, each.candidate)
    design = _lower(each.candidate.name)
    choice = f"{products} ({design})" if products else design
    location = _leader_place(advice, each.candidate)
    where = f", with the leader in {location}" if location else ""
    return f"If {conditions}: {choice}. {_takes(advice, each.candidate)}{where}."


def _takes(advice: Advice, each: Candidate) -> str:
    """Return "A write takes 94 ms, a read 0.6 ms", each with its range."""
    phrases: list[str] = []
    for kind, rate in (("write", advice.work.writes_per_s), ("read", advice.work.reads_per_s)):
        if rate:
            latency = _text(figure(advice.trials[each], WELL, f"{kind}-p50"))
            phrases.append(f"a {kind} {latency}" if phrases else f"A {kind} takes {latency}")
    return ", ".join(phrases)


def _names(advice: Advice, each: Candidate) -> str:
    """Return "etcd, CockroachDB or MongoDB"."""
    *others, last = [system.name for system in systems(advice.work, each)] or [""]
    return f"{', '.join(others)} or {last}" if others else last


def _leader_place(advice: Advice, each: Candidate) -> str:
    """Return the location of a candidate's leader; "" if it has none or there is one region."""
    if not each.has_leader or len(advice.work.regions) < 2:
        return ""
    return place(region_of(advice.work, leaders(advice.work)[0]))


def _simulated(advice: Advice) -> bool:
    return advice.trials[advice.advised][0].side.simulated


def place(region: str) -> str:
    """Return the city of a built-in region, or else the region's own name."""
    return CALLED[region][0] if region in CALLED else region


def _lower(words: str) -> str:
    return words[:1].lower() + words[1:]


def _upper(words: str) -> str:
    return words[:1].upper() + words[1:]


def _text(found: Figure) -> str:
    row = find_measure(found.measure)
    assert row is not None, "the metric is defined"
    return with_range(row, found.values)


def page(advice: Advice) -> str:
    """Return the HTML report, which links to run directories next to its own."""
    return environment().get_template("advice.html").render(
        advice=advice,
        headline=headline(advice),
        cautions=list(caution(advice)),
        answers=answers(advice),
        systems=[_row(advice, system) for system in systems(advice.work, advice.advised)],
        where=listing([place(region) for region in advice.work.regions]) or "one data centre",
        rows=[
            (label, [figure(trials, trial, name) for trials in advice.trials.values()])
            for label, trial, name in ROWS
        ],
        power_loss_products=[
            [system for system in systems(advice.work, candidate) if system.synced]
            for candidate in advice.trials
        ],
        crash_writes=CRASH_WRITES,
        repeats=list(_repeats(advice)),
        median=_median,
        text=_text,
        link=_link,
    )  # fmt: skip


def _repeats(advice: Advice) -> Iterator[str]:
    """Yield the command that reproduces each scenario; its other runs differ only in the seed."""
    for trials in advice.trials.values():
        first = {trial.name: trial for trial in reversed(trials)}
        yield from (first[name].run.again for name in (WELL, CRASH))


def _row(advice: Advice, system: System) -> tuple[System, str, str]:
    return system, settings(advice.work, system), command(advice.work, advice.advised, system)


def _link(found: Figure) -> str:
    return f"{Path(found.trial.run.folder or '.').name}/report.html"


def _median(found: Figure) -> str:
    return written(found.measure, found.value)

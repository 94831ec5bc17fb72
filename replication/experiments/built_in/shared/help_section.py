"""The section "What would help": whom each miss hits, and the remedies that were tried."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from replication.analysis.records.guarantees import Answer, Condition, Guarantee
from replication.checker.findings import Verdict
from replication.experiments.built_in.shared import limits
from replication.experiments.built_in.shared.phrases import format_duration
from replication.experiments.built_in.shared.records import (
    Affected,
    Column,
    Help,
    Judgement,
    Remedy,
)
from replication.experiments.built_in.shared.verdicts import GUARANTEED, LimitVerdicts
from replication.report.documents.model import Block, Bullets, Command, Heading, Paragraph, Span
from replication.wording.phrases import join_names, pluralize

_SLOWER = 1.2  # a median that rises by this factor is a cost
_GUARANTEES = {
    "lost-writes": ("Writes are then kept", "Writes can then be lost"),
    "lost-updates": ("Updates are then kept", "Updates can then be lost"),
    "stale-reads": ("Reads are then fresh", "Reads can then be stale"),
}


def describe_costs(
    before: LimitVerdicts[Any],
    after: LimitVerdicts[Any],
    medians_before_ms: Mapping[str, float],
    medians_after_ms: Mapping[str, float],
) -> Iterator[str]:
    """Yield what a change no longer guarantees, and the requests that it slows without a fault."""
    for metric, (kept, lost) in _GUARANTEES.items():
        old, new = before.guarantee(metric), after.guarantee(metric)
        if old is None or new is None:
            continue
        added = [
            each for each in new.conditions if each not in (*old.conditions, Condition.ENOUGH_DISKS)
        ]
        if new.answer is Answer.NO and old.answer is not Answer.NO:
            yield ", ".join(filter(None, [lost, new.detail])) + "."
        elif added:
            yield f"{kept} only if {Guarantee(tuple(added)).condition}."
    for kind, median_ms in medians_after_ms.items():
        if (earlier_ms := medians_before_ms.get(kind)) and median_ms > _SLOWER * earlier_ms:
            now, earlier = format_duration(median_ms * 1e6), format_duration(earlier_ms * 1e6)
            noun = kind.removesuffix("s")
            yield f"The median {noun} takes {now} instead of {earlier} without a fault."


def help_blocks(
    all_help: Sequence[Help], columns: Sequence[Column], *, is_measured: bool
) -> Iterator[Block]:
    if all_help:
        yield Heading("What would help (simulated)" if is_measured else "What would help", 3)
    for each in all_help:
        names = [*dict.fromkeys(limits.name_limit(miss.limit) for miss in each.misses)]
        subject = f"{join_names(names, None)} {each.circumstance}" if names else each.circumstance
        yield Paragraph(Span(f"{columns[each.column].title}: {subject.strip()}", "strong"))
        affected = (describe_affected(miss) for miss in each.misses if miss.affected)
        if text := " ".join(dict.fromkeys(filter(None, affected))):
            yield Paragraph(text)
        for remedy in each.remedies:
            yield Bullets([describe_remedy(remedy)])
            yield Command(remedy.command)
        yield from map(Paragraph, _describe_unhelped(each))


def describe_remedy(remedy: Remedy) -> str:
    sentences = [f"{remedy.action}."]
    if remedy.judgements and not remedy.is_sufficient:
        sentences = [
            f"No change that was tried meets the limit, but this came closest. {sentences[0]}"
        ]
    sentences += dict.fromkeys(map(_describe_result, remedy.judgements))
    sentences += remedy.costs
    sentences.append("To test it in every fault:" if remedy.tests_all_faults else "To repeat that:")
    return " ".join(sentences)


def _describe_result(judgement: Judgement) -> str:
    name = limits.name_limit(judgement.limit)
    if judgement.figure == GUARANTEED:
        return f'The limit "{limits.describe_limit(judgement.limit)}" is then guaranteed.'
    verdict = ", which leaves the limit undecided" if judgement.verdict is Verdict.UNKNOWN else ""
    if limits.is_latency(judgement.limit) or (
        limits.is_outage(judgement.limit) and judgement.value
    ):
        return f"The {name} is then {judgement.figure}{verdict}."
    return f"The figure for {name} is then {judgement.figure or 'none'}{verdict}."


def _describe_unhelped(each: Help) -> Iterator[str]:
    if each.remark:
        yield each.remark
        return
    helped = {judgement.limit for remedy in each.remedies for judgement in remedy.judgements}
    names = [limits.name_limit(miss.limit) for miss in each.misses if miss.limit not in helped]
    if names and not each.tried:
        yield f"This setup allows none of the usual remedies for {join_names(names, None)}."
    elif names:
        changes = (
            f"{pluralize(each.tried, 'change')} that {'was' if each.tried == 1 else 'were'} tried"
        )
        yield f"The {changes} did not improve {join_names(names, None)}, or missed another limit."


def describe_affected(miss: Judgement) -> str:
    """Return whom a miss hits; "" if the counts single out no region, error or retry."""
    affected: Affected | None = miss.affected
    if affected is None or not (affected.region or affected.error or affected.retried):
        return ""
    verb = "were too slow" if limits.is_latency(miss.limit) else "did not succeed"
    text = f"{affected.count:,} of {affected.total:,} {affected.kind} {verb}"
    if affected.region:
        text += f", {affected.in_region:,} of them in {affected.region}"
    if affected.retried:
        text += f", and {affected.retried:,} of them had been retried after a conflict"
    sentences = [f"{text}."]
    if affected.error:
        sentences.append(f"The most common error was: {affected.error}.")
    return " ".join(sentences)

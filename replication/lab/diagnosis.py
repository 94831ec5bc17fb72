"""Diagnosis of a failed seed, with hints that lead the student to the bug."""

from collections.abc import Callable, Sequence

import msgspec

from replication.analysis.analyse import RunHeader, analyse_run
from replication.analysis.findings import (
    ExpectationResult,
    RunFindings,
    SideFindings,
    Verdict,
    Witness,
)
from replication.history import History, Outcome, Phase
from replication.lab.catalogue import Part
from replication.plan.metrics import measure_path
from replication.plan.plan import Plan
from replication.trace.focus import proof_of

Rule = Callable[[History], None]
SERVING = "The leader must send heartbeats, and each follower must pass its leader to self.become."
ELECTED = (
    "No leader was elected. Does a follower become a candidate when its election timer fires? "
    "Who wins if all do so at the same moment?"
)
RULE = "rule"
HINTS = {  # for safety guarantees, even if a part does not list them as expectations
    "durability": "On how many disks was the write when it was acknowledged?",
    "linearizability": "Could another replica have a newer write than the one that answered?",
    "freshness": "Did the read quorum include a replica that had the write?",
    "conflicts": "Had the client read the value that its write replaced?",
}
ANOTHER_KEY = (
    "Which request does this response belong to? A new leader may have replaced the log entry "
    "that a pending request waits for."
)
REFUSED = "self.refuse means that the request had no effect. Could this write still take effect?"
LACKED = (
    "A later leader lacks a write that an earlier one exposed. Which replicas had it then, and "
    "what must a new leader do first?"
)


class Miss(msgspec.Struct, frozen=True):
    """Why a seed did not pass."""

    message: str
    causes: Sequence[str] = ()
    hint: str = ""
    findings: RunFindings | None = None
    history: History | None = None
    printed: str = ""  # output of the submission
    forged: History | None = None  # a history that the submission tampered with
    at_ns: int | None = None  # time of the incorrect response, if it was determined
    about: str = ""  # the check or metric that failed; RULE: a rule of the part
    is_shared_state: bool = False  # the message is about state shared between replicas
    played: Sequence[Sequence[object]] = ()  # the steps that a script applied to n1
    witness_hint: str = ""  # derived from the incorrect response; takes precedence over ``hint``


def judge(
    plan: Plan, part: Part, side: str, history: History, rules: Sequence[Rule]
) -> Miss | None:
    """Return why the history of one seed fails, or None if it meets every expectation and rule."""
    broken = breaks(rules, history)
    if not (broken or plan.expectations or history.problems):
        return None
    header = RunHeader(
        name=plan.name,
        title=plan.title,
        question=plan.question,
        seed=plan.seed,
        started_unix_ns=0,
        versions={},
        again="replication lab check",
        expectations=plan.expectations,
        measures=plan.measures,
    )
    findings = analyse_run(header, {side: history})
    if broken:
        return Miss(broken, (), part.hint, findings, history, about=RULE)
    if history.problems:
        return Miss(history.problems[0], (), _unserved(history), findings, history)
    missed = [result for result in findings.expectations if result.verdict is not Verdict.VALID]
    if not missed:
        return None
    return msgspec.structs.replace(
        _reason(plan, part, findings.sides[side], missed, history),
        findings=findings,
        history=history,
    )


def _unserved(history: History) -> str:
    """Return the hint for a cluster that does not serve, "" for any other problem."""
    if "does not serve" not in history.problems[0]:
        return ""
    roles = {event.node: event.fields["role"] for event in history.events if "role" in event.fields}
    return SERVING if "leader" in roles.values() else ELECTED


def breaks(rules: Sequence[Rule], history: History) -> str:
    """Return the message of the first rule that a history violates, or "" if there is none."""
    for rule in rules:
        try:
            rule(history)
        except AssertionError as error:
            return str(error)
    return ""


def _reason(
    plan: Plan,
    part: Part,
    side: SideFindings,
    missed: Sequence[ExpectationResult],
    history: History,
) -> Miss:
    """Return the worst failure: a violated guarantee, then a metric, then an unknown verdict.

    A violated guarantee counts even if the part does not list it, because it explains more than the
    metric that it affected.
    """
    subjects = {
        expected.place: expected.check or expected.measure or "" for expected in plan.expectations
    }
    names = [subjects[result.place] for result in missed]
    broken = [
        name
        for name in dict.fromkeys([*names, *HINTS])
        if (finding := side.findings.get(name)) is not None
        and finding.verdict is Verdict.VIOLATED
        and finding.witnesses
        and (finding.promised or name in names)
    ]
    if broken:
        witness = side.findings[broken[0]].witnesses[0]
        return Miss(
            witness.words,
            witness.causes[:2],
            _hint(part, plan, broken[0]),
            about=broken[0],
            witness_hint=proved(history, witness),
        )
    first = min(missed, key=lambda result: result.verdict is Verdict.UNKNOWN)
    message = f"expected: {first.words}; observed: {first.observed}"
    name = subjects[first.place]
    return Miss(message, (), _hint(part, plan, name), about=name)


def proved(history: History, witness: Witness) -> str:
    """Return the hint that follows from an incorrect read alone, or "" if there is none."""
    proof = proof_of(history, witness)
    if not proof or proof[-1].kind.is_write:
        return ""
    *before, read = proof
    returned = {version.write_id for version in read.live}
    for write in (op for op in before if op.write_id in returned):
        if write.key != read.key:
            return ANOTHER_KEY
        if write.outcome is Outcome.FAIL:
            return REFUSED
    newer = [op for op in before if not returned & {op.write_id, *(v.write_id for v in op.live)}]
    if read.phase is Phase.FINAL:  # a lost write: the part's hint covers acknowledgements
        return ""
    terms = [op.term for op in newer if op.term is not None]
    return LACKED if read.term is not None and min(terms, default=read.term) < read.term else ""


def _hint(part: Part, plan: Plan, name: str) -> str:
    """Return the hint for a check or metric; ``part.hint`` covers only the part's expectations."""
    own = {measure_path(key): text for key, text in part.hints.items()}
    asked = {expected.check or expected.measure for expected in plan.expectations}
    return own.get(measure_path(name)) or (part.hint if name in asked else HINTS.get(name, ""))

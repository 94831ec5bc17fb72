"""What a setup guarantees to its clients: an answer, with its conditions or its reasons."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum

from replication.wording.phrases import join_names, pluralize


class Answer(StrEnum):
    YES = "yes"
    ONLY_IF = "only if"
    NO = "no"


class Condition(StrEnum):
    """What must hold for a guarantee. Stored findings depend on these values."""

    ONLY_COMPARE_AND_SET = "only-compare-and-set"
    MERGED_SIBLINGS = "merged-siblings"
    CLOCKS_AGREE = "clocks-agree"
    CLOCK_RATE = "clock-rate"
    TIMELY_DELETES = "timely-deletes"
    NO_POWER_LOSS = "no-power-loss"
    EVERY_DISK = "every-disk"
    ENOUGH_DISKS = "enough-disks"  # every store needs this, so the answer is still yes
    UNRECORDED = "unrecorded"


class Reason(StrEnum):
    """Why a setup lacks a guarantee. Stored findings depend on these values."""

    FAILOVER = "failover"
    UNSYNCED_WRITES = "unsynced-writes"
    RESENT_WRITES = "resent-writes"
    CLOCK_SKEW = "clock-skew"
    LAST_WRITE_WINS = "last-write-wins"
    UNCONDITIONAL_PUTS = "unconditional-puts"
    UNCONDITIONAL_DELETES = "unconditional-deletes"
    DROPPED_SIBLINGS = "dropped-siblings"
    REPLICA_LAG = "replica-lag"
    DEPOSED_LEADER = "deposed-leader"
    PARTIAL_QUORUMS = "partial-quorums"
    REGIONAL_QUORUMS = "regional-quorums"
    SLOPPY_QUORUM = "sloppy-quorum"
    PURGED_TOMBSTONES = "purged-tombstones"
    WEAKER_MODEL = "weaker-model"
    UNDECLARED = "undeclared"
    UNRECORDED = "unrecorded"


_CONDITIONS = {
    Condition.ONLY_COMPARE_AND_SET: "all use compare-and-set",
    Condition.MERGED_SIBLINGS: "clients merge siblings",
    Condition.CLOCKS_AGREE: "clocks agree",
    Condition.CLOCK_RATE: "clocks keep their rate",
    Condition.TIMELY_DELETES: "no tombstone is purged early",
    Condition.NO_POWER_LOSS: "there is no power outage",
    Condition.EVERY_DISK: "no disk is lost",
    Condition.UNRECORDED: "conditions hold that were not recorded",
}
_REASONS = {
    Reason.FAILOVER: "a new leader can lack recent writes",
    Reason.UNSYNCED_WRITES: "unsynced writes can be lost",
    Reason.RESENT_WRITES: "a resent write can apply twice",
    Reason.CLOCK_SKEW: "clocks are skewed",
    Reason.LAST_WRITE_WINS: "the last write wins",
    Reason.UNCONDITIONAL_PUTS: "puts are unconditional",
    Reason.UNCONDITIONAL_DELETES: "deletes are unconditional",
    Reason.DROPPED_SIBLINGS: "clients keep only one sibling",
    Reason.REPLICA_LAG: "a replica can lag",
    Reason.DEPOSED_LEADER: "a deposed leader can serve reads",
    Reason.PARTIAL_QUORUMS: "R + W ≤ N",
    Reason.REGIONAL_QUORUMS: "quorums count only one region",
    Reason.SLOPPY_QUORUM: "the quorum is sloppy",
    Reason.PURGED_TOMBSTONES: "tombstones are purged",
    Reason.WEAKER_MODEL: "its consistency model is weaker",
    Reason.UNDECLARED: "this setup does not declare it",
}


@dataclass(frozen=True, slots=True)
class Copies:
    """Where a write is when it is acknowledged, in the worst case that the settings allow."""

    nodes: int  # that have the write
    disks: int  # of those nodes, to which it has been synced

    def __str__(self) -> str:
        """Return "on 2 disks", or "on 2 nodes, but no disk" if the nodes sync later."""
        disks = pluralize(self.disks, "disk")
        if self.disks == self.nodes:
            return f"on {disks}"
        synced = f"only {disks}" if self.disks else "no disk"
        return f"on {pluralize(self.nodes, 'node')}, but {synced}"


@dataclass(frozen=True, slots=True)
class Guarantee:
    """One guarantee. It is absent if there is any reason, and otherwise has its conditions."""

    conditions: tuple[Condition, ...] = ()
    reasons: tuple[Reason, ...] = ()
    # Only a guarantee of durability has this. It is None if the system does not declare it, or if
    # the run did not record it.
    copies: Copies | None = None

    @property
    def answer(self) -> Answer:
        if self.reasons:
            return Answer.NO
        return Answer.YES if {*self.conditions} <= {Condition.ENOUGH_DISKS} else Answer.ONLY_IF

    @property
    def causes(self) -> str:
        """The reasons for "no", such as "R + W ≤ N"; "" if none was recorded."""
        phrases = [_REASONS[reason] for reason in self.reasons if reason in _REASONS]
        return join_names(phrases, None) if phrases else ""

    @property
    def condition(self) -> str:
        """The conditions of "only if", such as "clocks agree"; "" if there are none."""
        phrases = [_CONDITIONS[each] for each in self.conditions if each in _CONDITIONS]
        return join_names(phrases, None) if phrases else ""

    @property
    def storage(self) -> str:
        """Where an acknowledged write is, such as "on 2 disks"; "" unless this is durability."""
        if self.copies is not None:
            return str(self.copies)
        return "on an unknown number of disks" if Condition.ENOUGH_DISKS in self.conditions else ""

    @property
    def detail(self) -> str:
        """The words that follow the answer, such as "because R + W ≤ N"; "" if there are none."""
        if self.answer is Answer.NO:
            return f"because {self.causes}" if self.causes else ""
        if self.answer is Answer.YES:
            return self.storage
        return f"{self.condition} ({self.storage})" if self.storage else self.condition

    def __str__(self) -> str:
        """Return "yes, on 2 disks", "only if clocks agree" or "no, because R + W ≤ N"."""
        separator = " " if self.answer is Answer.ONLY_IF else ", "
        return separator.join(filter(None, [self.answer, self.detail]))


def weakest(guarantees: Iterable[Guarantee]) -> Guarantee:
    """Return the guarantee that all of ``guarantees`` hold, such as those of several runs."""
    conditions: set[Condition] = set()
    reasons: set[Reason] = set()
    copies: list[Copies | None] = []
    for guarantee in guarantees:
        if guarantee.storage:
            copies.append(guarantee.copies)
        conditions.update(guarantee.conditions)
        reasons.update(guarantee.reasons)
    if reasons:
        return Guarantee(reasons=tuple(reason for reason in Reason if reason in reasons))
    if Condition.EVERY_DISK in conditions:
        conditions.discard(Condition.ENOUGH_DISKS)
    ordered = tuple(condition for condition in Condition if condition in conditions)
    known = [each for each in copies if each is not None]
    if not known or len(known) < len(copies):
        return Guarantee(ordered)
    fewest = Copies(min(each.nodes for each in known), min(each.disks for each in known))
    return Guarantee(ordered, copies=fewest)


UNDECLARED = Guarantee(reasons=(Reason.UNDECLARED,))


@dataclass(frozen=True, slots=True)
class Guarantees:
    """What a system guarantees with the settings, the workload and the faults of a run."""

    durability: Guarantee = UNDECLARED  # acknowledged writes survive: none is rolled back
    updates: Guarantee = UNDECLARED  # of two updates that race, neither overwrites the other
    freshness: Guarantee = UNDECLARED  # a read sees every write that was acknowledged before it

    def against(self, metric: str) -> Guarantee | None:
        """Return the guarantee that the count ``metric`` is 0; None if these don't cover it."""
        match metric:
            case "lost-writes" | "deletes-undone":
                return self.durability
            case "lost-updates":
                return self.updates
            case "lost-elements" | "lost-increments":
                return weakest([self.durability, self.updates])
            case "stale-reads":
                return self.freshness
        return None

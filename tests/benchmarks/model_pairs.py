"""Print what each model gives for each fault of the standard failover report.

    uv run python -m tests.benchmarks.model_pairs

A pair of a model and a fault has all of its figures, or some of them are withheld, or its run is
refused. The script only plans the runs, so it takes a few seconds. Each model has its own settings
and the usual size of its product, and the fault lasts until the workload ends, as in that report.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass

from replication.analysis.withheld import LEADER, figure_label
from replication.backends.models import load_models
from replication.backends.registry import load_backend
from replication.plan.plan import Plan
from replication.plan.validation.model_limits import model_refusal, withheld_figures
from replication.protocol import Family
from tests.support.harness.model_counts import FAULTS
from tests.support.harness.model_pairs import model_plan
from tests.support.pages import table

FULL, WITHHELD, REFUSED = OUTCOMES = ("all figures", "some withheld", "refused")
# A Multi-AZ instance has one standby, and a shard of Redis Cluster usually has one replica.
NODES = {"rds": 2, "redis-cluster": 2}


@dataclass(frozen=True, slots=True)
class ModelPair:
    model: str
    fault: str  # "leader killed"
    plan: Plan
    refusal: str
    withheld: dict[str, str]

    @property
    def outcome(self) -> str:
        lacks_figures = self.withheld.keys() - {LEADER}  # the product has no leader either
        return REFUSED if self.refusal else WITHHELD if lacks_figures else FULL


def model_pairs() -> Iterator[ModelPair]:
    """Yield each model with each fault, which hits a leader-based model in both roles."""
    for name, model in load_models().items():
        family = load_backend(model.backend).family
        targets = {"leader": "leader", "follower": "follower"}
        if family is Family.LEADERLESS:
            targets = {"node": "n1"}
        for role, target in targets.items():
            for effect, fault in FAULTS.items():
                cluster = {"nodes": NODES.get(name, 3)}
                plan = model_plan(name, {**fault, "target": target}, cluster=cluster)
                absent = model_refusal(plan, family), withheld_figures(plan, family)
                yield ModelPair(name, f"{role} {effect}", plan, *absent)


def absence_rows(pairs: list[ModelPair]) -> Iterator[list[str]]:
    """Yield the model, its faults, what they lack and why, for each reason of each model."""
    for name in load_models():
        own = [pair for pair in pairs if pair.model == name]
        faults: dict[tuple[str, str], list[str]] = {}
        for pair in own:
            absent = {"the run": pair.refusal} if pair.refusal else pair.withheld
            for reason in dict.fromkeys(absent.values()):
                figures = ", ".join(figure_label(each) for each in absent if absent[each] == reason)
                faults.setdefault((figures, reason), []).append(pair.fault)
        for (figures, reason), names in faults.items():
            listed = "all" if len(names) == len(own) else ", ".join(names)
            yield [f"`like:{name}`", listed, figures, reason]


def absence_table(pairs: list[ModelPair]) -> Iterator[str]:
    return table(("model", "faults", "not modelled", "because"), absence_rows(pairs))


def main() -> None:
    pairs = [*model_pairs()]
    counts: dict[str, Counter[str]] = {}
    for pair in pairs:
        counts.setdefault(pair.model, Counter())[pair.outcome] += 1
    counts[f"all {len(pairs)} pairs"] = Counter(pair.outcome for pair in pairs)
    rows = [[name, *(str(own[outcome]) for outcome in OUTCOMES)] for name, own in counts.items()]
    print(*table(("model", *OUTCOMES), rows), "", *absence_table(pairs), sep="\n")


if __name__ == "__main__":
    main()

"""Fuzzing campaign for leaderless clusters that combines all faults and settings.

A seed selects a campaign kind, then a random scenario within its limits: membership changes,
network, machine, disk and clock faults, and settings. The fuzzer checks the guarantees that always
apply. This module adds the checks that hold only because a kind excludes some faults or settings.

python -m tests.support.harness.dynamo_campaign 1000-1999
"""

import sys
import time
from collections import Counter
from dataclasses import dataclass
from typing import Any

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.experiments.fuzz.seeds import Failure, draw_scenario, find_failure
from replication.history import History
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import SimulationResult, simulate

Tables = dict[str, Any]

LINK_FAULTS = (
    *("partition", "one-way", "bridge", "majorities-ring"),
    *("delay", "jitter", "loss", "duplicate", "reorder", "bandwidth"),
)
MACHINE_FAULTS = ("kill", "restart", "pause", "power-loss", "slow-disk", "stalled-disk")
CLOCK_FAULTS = ("clock-jump", "clock-drift")
MEMBERSHIP_FAULTS = ("join", "join", "leave")  # joins are twice as likely: they bring new disks

SETTINGS: Tables = {
    "n": [3],
    "r": [1, 2, 2, 2, 3],
    "w": [1, 2, 2, 2, 3],
    "quorum": ["strict"],
    "versions": ["dvv", "dvv", "hlc", "lww"],
    "hints": ["off", "buffered", "durable"],
    "read_repair": ["off", "async", "blocking"],
    "read_fanout": ["all", "digest"],
    "anti_entropy": ["0s", "100ms", "1s"],
    "detector": ["silence", "phi", "swim"],
    "purge": ["never", "after_repair"],
    "tombstone_grace": ["100ms", "600ms"],
    "transfer_bytes_per_s": [2_000, 100_000, 8_000_000],
    "partitions": [8, 64],
}


@dataclass(frozen=True)
class CampaignKind:
    """A campaign kind: the faults to inject and the settings to draw from."""

    faults: tuple[str, ...]
    settings: Tables
    conditional: bool = False  # all writes are compare-and-set, all reads linearizable


KINDS = {
    "strict": CampaignKind((*LINK_FAULTS, *MACHINE_FAULTS, *CLOCK_FAULTS, *MEMBERSHIP_FAULTS), {}),
    "sloppy": CampaignKind(
        (*LINK_FAULTS, *MACHINE_FAULTS, *CLOCK_FAULTS, *MEMBERSHIP_FAULTS),
        {"quorum": ["sloppy"], "hints": ["buffered", "durable"]},
    ),
    "wipes": CampaignKind(
        (*LINK_FAULTS, *MACHINE_FAULTS, *CLOCK_FAULTS, *MEMBERSHIP_FAULTS, "wipe", "wipe", "wipe"),
        {"w": [2, 3], "r": [2, 3], "versions": ["dvv"]},
    ),
    "merkle": CampaignKind(
        (*LINK_FAULTS, *MACHINE_FAULTS, *CLOCK_FAULTS, *MEMBERSHIP_FAULTS),
        {"hints": ["off"], "read_repair": ["off"], "anti_entropy": ["100ms", "300ms"]},
    ),
    "hints": CampaignKind(
        (*LINK_FAULTS, "pause", "slow-disk", "stalled-disk", *CLOCK_FAULTS),
        {
            "hints": ["buffered", "durable"],
            "quorum": ["strict", "sloppy"],
            "read_repair": ["off"],
            "anti_entropy": ["0s"],
            # Hints do not repeat a lost purge message.
            "purge": ["never"],
        },
    ),
    "reads": CampaignKind(
        (*LINK_FAULTS, *MACHINE_FAULTS, *CLOCK_FAULTS, *MEMBERSHIP_FAULTS),
        {"hints": ["off"], "read_repair": ["async", "blocking"], "anti_entropy": ["0s"]},
    ),
    "conditional": CampaignKind(
        (*LINK_FAULTS, *MACHINE_FAULTS, *CLOCK_FAULTS, *MEMBERSHIP_FAULTS), {}, conditional=True
    ),
    # Used only from ``ALL_KINDS_FIRST_SEED`` on, so that lower seeds keep their scenarios.
    "replaced": CampaignKind(
        (*LINK_FAULTS, *MACHINE_FAULTS, *CLOCK_FAULTS, *MEMBERSHIP_FAULTS, "replace"), {}
    ),
    "eager": CampaignKind(
        (*LINK_FAULTS, *MACHINE_FAULTS, *CLOCK_FAULTS, *MEMBERSHIP_FAULTS),
        {"ring_changes": ["eager"]},
    ),
    "timed": CampaignKind(
        (*LINK_FAULTS, *MACHINE_FAULTS, *CLOCK_FAULTS, *MEMBERSHIP_FAULTS), {"purge": ["time"]}
    ),
}
BASE_KIND_COUNT = 7
ALL_KINDS_FIRST_SEED = 1_060_000


def kind_for_seed(seed: int) -> str:
    """Return the campaign kind of a seed."""
    names = list(KINDS)
    return names[seed % (BASE_KIND_COUNT if seed < ALL_KINDS_FIRST_SEED else len(names))]


def scenario_for_seed(seed: int) -> Tables:
    """Return the scenario of a seed."""
    kind = KINDS[kind_for_seed(seed)]
    workload: Tables = {"mix": {"get": 0.4, "put": 0.45, "delete": 0.15}}
    if kind.conditional:
        workload = {
            "mix": {"get": 0.4, "compare-and-set": 0.6},
            "consistency": {"leaderless": {"get": "linearizable"}},
        }
    raw: Tables = {
        "run": {"settle": "4s", "operation_timeout": "1s"},
        "workload": workload,
        "swarm": {
            "nodes": [3, 4, 5],
            "faults": [2, 9],
            "fault_kinds": list(kind.faults),
            "leaderless": {"dynamo": {**SETTINGS, **kind.settings}},
        },
    }
    tables = draw_scenario(raw, kind_for_seed(seed), seed)
    settings = tables["leaderless"]["dynamo"]
    if settings["hints"] == settings["read_repair"] == "off" and settings["anti_entropy"] == "0s":
        # Without any repair, a replica may keep a deleted value until the end (1050063).
        settings["anti_entropy"] = "100ms"
    # Wipe fewer than W disks: beyond that, durability is not guaranteed.
    wipes = [fault for fault in tables["fault"] if fault["kind"] == "wipe"]
    for fault in wipes[settings["w"] - 1 :]:
        tables["fault"].remove(fault)
    return tables


def run_seed(seed: int) -> SimulationResult:
    """Simulate the leaderless side of a seed."""
    name = kind_for_seed(seed)
    return simulate(
        read_scenario(scenario_for_seed(seed), name, f"seed {seed}").plan, Family.LEADERLESS
    )


def find_campaign_failure(seed: int, simulated: SimulationResult) -> Failure | None:
    """Return the first violated guarantee of the seed's campaign kind, or None."""
    history, name = simulated.history, kind_for_seed(seed)
    found = find_failure(simulated)
    if found is not None and not _is_zombie(name, found, history):
        return found
    findings = analyse(history).findings
    demanded = []
    # Read repair needs reads, so here the final reads count as repair.
    if name == "reads" and (last := history.samples[-1]).differing and not last.unreachable:
        return Failure("convergence", f"{last.differing} differ after the final reads")
    if name in ("merkle", "hints"):
        demanded.append("convergence")
    alone = name == "replaced" and history.settings["w"] == 1
    if history.settings["versions"] == "dvv" and not (name == "timed" or alone):
        # This includes runs with wiped disks, since fewer than W are wiped.
        demanded.append("durability")
    if name == "conditional":
        demanded.append("linearizability")
    for check in demanded:
        finding = findings[check]
        if finding.verdict is Verdict.VIOLATED:
            witness = finding.witnesses[0].words if finding.witnesses else ""
            return Failure(check, f"{finding.summary}. {witness}")
    return None


def _is_zombie(name: str, found: Failure, history: History) -> bool:
    """Return whether the only violation is a resurrected key, which purging by time allows."""
    if name != "timed" or found.check != "durability":
        return False
    return analyse(history).findings["durability"].counts["lost"] == 0


def main(first: int, last: int) -> None:
    """Run a range of seeds; print the failures and the totals of each kind."""
    began = time.process_time()
    sums: dict[str, Counter[str]] = {name: Counter() for name in KINDS}
    for seed in range(first, last + 1):
        simulated = run_seed(seed)
        broken = find_campaign_failure(seed, simulated)
        count = sums[kind_for_seed(seed)]
        history = simulated.history
        count["seeds"] += 1
        count["failed"] += broken is not None
        count["faults"] += sum(fault.effective for fault in history.faults)
        for fault in history.faults:
            if fault.kind in ("join", "leave", "replace", "wipe"):
                count[fault.kind] += fault.effective
        count["operations"] += len(history.operations)
        count["acknowledged"] += sum(
            operation.outcome.value == "ok" for operation in history.operations
        )
        if broken is not None:
            print(f"{seed} {kind_for_seed(seed)}: {broken.check}: {broken.text}"[:900], flush=True)
    for name, count in sums.items():
        print(name, dict(count))
    print(f"seeds {first}-{last}: {time.process_time() - began:.0f} s of CPU", flush=True)


if __name__ == "__main__":
    low, _, high = sys.argv[1].partition("-")
    main(int(low), int(high))

"""How many seeds it takes to find a mistake in a protocol: drawn anew, and by a campaign.

    uv run python -m tests.benchmarks.planted_bugs [--seeds 300] [--vary 1200] [--campaigns 2]

A campaign has tried that many seeds and variations on the protocol as it is. Then a mistake is
made, and the campaign begins anew (``replication.fuzz.campaign``). The table has the median of the
campaigns, and beside it that of searches in new seeds in the order of numbers: a search ends when a
seed fails, and the next one begins behind it.
"""

import argparse
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice, product
from statistics import median
from typing import Any

from replication.backends.registry import load_backend
from replication.batch.workers import Workers, open_workers
from replication.fuzz.campaign import Campaign, most_first
from replication.fuzz.seeds import Seed, Task, swarm
from replication.plan.load import load_scenario
from replication.protocol import Family

MISTAKES = {
    "votes twice in a term": ("raft", "planted_raft:votes_twice"),
    "takes late answers to an earlier life": ("raft", "planted_raft:counts_reads_anew"),
    "does not confirm that it leads before it reads": ("raft", "planted_raft:reads_unconfirmed"),
    "commits entries of older terms by counting (figure 8)": (
        *("raft", "planted_raft:commits_older_terms"),
    ),
    "repeats one part of a copy to a standby that has restarted": (
        *("primary_backup", "planted_backups:repeats_one_part"),
    ),
    "refuses a compare-and-set for a write that may vanish": (
        *("primary_backup", "planted_backups:refuses_too_early"),
    ),
    "shows replies while the posts are still being copied": (
        *("multi_leader", "planted_leaders:shows_half_copies"),
    ),
    "acknowledges a compare-and-set that one replica has stored": (
        *("dynamo", "planted_dynamo:answers_once_it_is_chosen"),
    ),
}
FINDS_MAX = 9


def family_of(protocol: str) -> Family:
    return Family.LEADERLESS if protocol == "dynamo" else Family.LEADER


def swarm_of(scenario: str, protocol: str, mistake: str) -> Mapping[str, Any]:
    """Return the scenario with the mistake in the place of the protocol, and set like it."""
    side, path = family_of(protocol).value, f"tests.support.faulty.{mistake}"
    raw = load_scenario(scenario, [f"cluster.{side}={path}"]).plan.scenario
    drawn = {load_backend(path).name: raw["swarm"].get(side, {}).get(protocol, {})}
    return {**raw, "swarm": {**raw["swarm"], side: drawn}}


def searches(raw: Mapping[str, Any], tasks: Iterable[Task], workers: Workers) -> Iterator[int]:
    """Yield how many seeds each search took."""
    tried = 0
    for result in swarm(raw, "planted", tasks, workers):
        tried += 1
        if result.failure is not None:
            yield tried
            tried = 0


def search(campaign: Campaign, raw: Mapping[str, Any], workers: Workers) -> int | None:
    """Return how many seeds and variations a campaign tries until one fails."""
    for result in swarm(raw, campaign.name, campaign.tasks(), workers):
        campaign.add(result)
        if result.failure is not None:
            return campaign.done
    return None


def before(
    scenario: str, protocol: str, seeds: range, vary: int, workers: Workers
) -> Sequence[Seed]:
    """Return what a campaign on the protocol as it is would try first the next time."""
    family = family_of(protocol)
    raw = load_scenario(scenario, [f"cluster.{family.value}={protocol}"]).plan.scenario
    campaign = Campaign(scenario, seeds, (family,), variations=vary)
    for result in swarm(raw, scenario, campaign.tasks(), workers):
        assert result.failure is None, f"seed {result.seed} fails without a mistake"
        campaign.add(result)
    return [*most_first(campaign.kept)]


def cell(found: Sequence[int], none: str) -> str:
    """Return the median in words."""
    return f"{median(found):g} ({len(found)} found)" if found else none


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=300)
    parser.add_argument("--vary", type=int, default=1200)
    parser.add_argument("--campaigns", type=int, default=2)
    parser.add_argument("--new", type=int, default=1500, help="seeds drawn anew")
    parser.add_argument("--scenario", nargs="+", default=["storm", "crash-loop"])
    options = parser.parse_args()
    size, vary = options.seeds, options.vary
    parts = [range(1 + n * size, 1 + (n + 1) * size) for n in range(options.campaigns)]
    with open_workers(None, size) as workers:
        print(f"{'seeds until it is found, median':55} {'anew':>18} {'by campaign':>18}")
        for scenario in options.scenario:
            firsts = {
                protocol: [before(scenario, protocol, each, vary, workers) for each in parts]
                for protocol in dict.fromkeys(protocol for protocol, _ in MISTAKES.values())
            }
            for words, (protocol, mistake) in MISTAKES.items():
                raw = swarm_of(scenario, protocol, mistake)
                family = family_of(protocol)
                new = product(range(1, options.new + 1), [family])
                anew = [*islice(searches(raw, new, workers), FINDS_MAX)]
                guided: list[int] = []
                for seeds, first in zip(parts, firsts[protocol], strict=True):
                    campaign = Campaign(scenario, seeds, (family,), variations=vary, first=first)
                    found = search(campaign, raw, workers)
                    guided += [] if found is None else [found]
                print(
                    f"{f'{scenario}: {words}':70}"
                    f" {cell(anew, f'none in {options.new}'):>18}"
                    f" {cell(guided, 'none'):>18}",
                    flush=True,
                )


if __name__ == "__main__":
    main()

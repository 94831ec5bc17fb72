"""How many seeds it takes to find a bug in a protocol, with fresh seeds and with a campaign.

    uv run python -m tests.benchmarks.planted_bugs [--seeds 300] [--vary 1200] [--campaigns 2]

A campaign first tries that many seeds and variations on the correct protocol. Then a bug is
planted, and the campaign starts over (``replication.experiments.fuzz.campaign``). The table
compares the median of the campaigns with that of searches through consecutive fresh seeds: a search
ends when a seed fails, and the next one starts at the following seed.
"""

import argparse
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice, product
from pathlib import Path
from statistics import median
from typing import Any

from replication.backends.registry import load_backend
from replication.experiments.batch.workers import Workers, open_workers
from replication.experiments.fuzz.campaign import Campaign, order_by_coverage
from replication.experiments.fuzz.seeds import Seed, Task, run_seeds
from replication.plan.load import load_scenario
from replication.protocol import Family
from tests.support.paths import TESTS

BUGS = {
    "votes twice in a term": ("raft", "planted_raft:votes_twice"),
    "accepts late responses from before its restart": ("raft", "planted_raft:reuses_read_numbers"),
    "does not confirm that it leads before it reads": ("raft", "planted_raft:reads_unconfirmed"),
    "commits entries of older terms by counting (figure 8)": (
        *("raft", "planted_raft:commits_older_terms"),
    ),
    "repeats one part of a copy to a standby that has restarted": (
        *("primary_backup", "planted_primary_backup:repeats_one_part"),
    ),
    "refuses a compare-and-set for a write that may vanish": (
        *("primary_backup", "planted_primary_backup:refuses_too_early"),
    ),
    "shows replies while the posts are still being copied": (
        *("multi_leader", "planted_multi_leader:shows_half_copies"),
    ),
    "acknowledges a compare-and-set that one replica has stored": (
        *("dynamo", "planted_dynamo:answers_once_it_is_chosen"),
    ),
}
FINDS_MAX = 9
TIMED_STORM = str(TESTS / "support/timed_storm.toml")


def family_of(protocol: str) -> Family:
    return Family.LEADERLESS if protocol == "dynamo" else Family.LEADER


def scenario_with_bug(scenario: str, protocol: str, bug: str) -> Mapping[str, Any]:
    """Return the scenario with the buggy backend in place of the protocol, with its settings."""
    side, path = family_of(protocol).value, f"tests.support.faulty.{bug}"
    raw = load_scenario(scenario, [f"cluster.{side}={path}"]).plan.scenario
    drawn = {load_backend(path).name: raw["swarm"].get(side, {}).get(protocol, {})}
    return {**raw, "swarm": {**raw["swarm"], side: drawn}}


def search_lengths(
    raw: Mapping[str, Any], tasks: Iterable[Task], workers: Workers
) -> Iterator[int]:
    """Yield how many seeds each search took."""
    tried = 0
    for result in run_seeds(raw, "planted", tasks, workers):
        tried += 1
        if result.failure is not None:
            yield tried
            tried = 0


def campaign_search_length(
    campaign: Campaign, raw: Mapping[str, Any], workers: Workers
) -> int | None:
    """Return how many seeds and variations a campaign tries until one fails."""
    for result in run_seeds(raw, campaign.name, campaign.remaining_tasks(), workers):
        campaign.add(result)
        if result.failure is not None:
            return campaign.done
    return None


def priority_seeds(
    scenario: str, protocol: str, seeds: range, vary: int, workers: Workers
) -> Sequence[Seed]:
    """Return the seeds that a campaign on the correct protocol would try first next time."""
    family = family_of(protocol)
    raw = load_scenario(scenario, [f"cluster.{family.value}={protocol}"]).plan.scenario
    campaign = Campaign(scenario, seeds, (family,), variations=vary)
    for result in run_seeds(raw, scenario, campaign.remaining_tasks(), workers):
        assert result.failure is None, f"seed {result.seed} fails without a bug"
        campaign.add(result)
    return [*order_by_coverage(campaign.corpus)]


def format_median(found: Sequence[int], none: str) -> str:
    """Return the median and the number of finds, or ``none`` if there are no finds."""
    return f"{median(found):g} ({len(found)} found)" if found else none


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=300)
    parser.add_argument("--vary", type=int, default=1200)
    parser.add_argument("--campaigns", type=int, default=2)
    parser.add_argument("--new", type=int, default=1500, help="number of fresh seeds")
    parser.add_argument("--scenario", nargs="+", default=[TIMED_STORM, "crash-loop"])
    options = parser.parse_args()
    size, vary = options.seeds, options.vary
    parts = [range(1 + n * size, 1 + (n + 1) * size) for n in range(options.campaigns)]
    with open_workers(None, size) as workers:
        print(f"{'seeds until it is found, median':55} {'fresh seeds':>18} {'by campaign':>18}")
        for scenario in options.scenario:
            firsts = {
                protocol: [
                    priority_seeds(scenario, protocol, part, vary, workers) for part in parts
                ]
                for protocol in dict.fromkeys(protocol for protocol, _ in BUGS.values())
            }
            for description, (protocol, bug) in BUGS.items():
                raw = scenario_with_bug(scenario, protocol, bug)
                family = family_of(protocol)
                new = product(range(1, options.new + 1), [family])
                fresh = [*islice(search_lengths(raw, new, workers), FINDS_MAX)]
                guided: list[int] = []
                for seeds, first in zip(parts, firsts[protocol], strict=True):
                    campaign = Campaign(
                        scenario, seeds, (family,), variations=vary, priority_seeds=first
                    )
                    found = campaign_search_length(campaign, raw, workers)
                    guided += [] if found is None else [found]
                print(
                    f"{f'{Path(scenario).stem}: {description}':70}"
                    f" {format_median(fresh, f'none in {options.new}'):>18}"
                    f" {format_median(guided, 'none'):>18}",
                    flush=True,
                )


if __name__ == "__main__":
    main()

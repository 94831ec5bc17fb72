"""Compare the write downtime of each model with that of its real database.

    uv run python -m tests.benchmarks.model_downtime [--write] [--runs 3] [MODEL ...]

Both have the product's default timeouts. The leader is isolated and then killed, as if its machine
had failed. The runs spread that moment over the longest timer, Patroni's loop of 10 s, with an
offset that also varies its phase in every shorter one. The databases mostly wait, so they run
concurrently; Cassandra runs alone. ``--write`` rewrites the table in docs/reference/models.md,
unless the machine was too busy in any run.
"""

import argparse
import re
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from replication import api
from replication.addons.engines.install.support import component_versions
from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.backends.models import load_models
from replication.backends.registry import load_backend
from replication.plan.scenario import Scenario, make_plan
from replication.simulation.execute import simulate
from tests.support.harness.model_pairs import PAIRS, Pair, Table, machine_failure, pair_scenario
from tests.support.paths import ROOT

PAGE = ROOT / "docs/reference/models.md"
TABLE = re.compile(r"(<!-- downtime -->\n).*?(<!-- end -->)", re.DOTALL)
TIMER_PERIOD_S = 10
GOLDEN_RATIO = 0.618  # its multiples are spread evenly modulo 1
SIMULATED_RUNS = 8
ATTEMPTS_MAX = 3
RECOVERY_S = 7  # after the longest outage that the model documents
START_GAP_S = 6  # between databases, so that they don't all start at once
WORKLOAD = {
    "clients": 3,
    "arrival": {"kind": "closed", "think": "100ms"},
    "mix": {"put": 1.0},
    "keys": {"count": 20},
}


@dataclass(frozen=True, slots=True)
class Sample:
    outage_s: float
    too_busy: bool = False


def scenario(pair: Pair, backend: str, settings: Table, number: int) -> Scenario:
    """Return the scenario of run ``number``."""
    longest_s = (load_models()[pair.model].outage or (0, 0))[1]
    at_s = 2 + number * GOLDEN_RATIO % 1 * min(TIMER_PERIOD_S, longest_s or 1)
    faults = machine_failure(at_s, lag_s=0.1)
    return pair_scenario(pair, backend, settings, faults, at_s + longest_s + RECOVERY_S, WORKLOAD)


def sample_of(side: SideFindings) -> Sample:
    assert not side.problems, side.problems
    return Sample(side.availability["writes"].longest_outage_ns / 1e9, side.machine.too_busy)


def run_model(pair: Pair) -> list[Sample]:
    scenarios = (scenario(pair, pair.model_backend, {}, run) for run in range(SIMULATED_RUNS))
    plans = (make_plan(chosen, seed) for seed, chosen in enumerate(scenarios, 1))
    histories = (simulate(plan, pair.family, load_only=True).history for plan in plans)
    return [sample_of(analyse(history)) for history in histories]


def run_database(pair: Pair, runs: int, delay_s: float = 0) -> list[Sample]:
    time.sleep(delay_s)
    samples = []
    for number in range(runs):
        chosen = scenario(pair, pair.database, pair.defaults, number)
        # Another database's start-up can overload the machine; such a run is repeated.
        for _ in range(ATTEMPTS_MAX):
            with TemporaryDirectory() as folder:
                findings = api.run(chosen, [pair.family], number + 1, Path(folder))
            if not (sample := sample_of(findings.sides[pair.family])).too_busy:
                break
        samples.append(sample)
        print(f"{pair.database}: {samples[-1]}", flush=True)
    return samples


def installed_version(pair: Pair) -> str:
    """Return the version of the database; exit if it is not installed."""
    versions = component_versions(pair.database)
    if not versions:
        raise SystemExit(f"not installed: replication systems --get {pair.database}")
    return versions[pair.database]


def measure(pairs: Sequence[Pair], runs: int) -> dict[str, list[Sample]]:
    """Run the databases with a leader concurrently, the slowest first, and then the others."""
    outages = {pair.model: load_models()[pair.model].outage for pair in pairs}
    waiting = [pair for pair in pairs if outages[pair.model]]
    waiting.sort(key=lambda pair: (outages[pair.model] or ())[::-1], reverse=True)
    with ProcessPoolExecutor(len(pairs), get_context("spawn")) as pool:
        futures = {
            pair.model: pool.submit(run_database, pair, runs, START_GAP_S * position)
            for position, pair in enumerate(waiting)
        }
        samples = {model: future.result() for model, future in futures.items()}
    # Without a leader there is no timer whose phase could matter.
    return samples | {pair.model: run_database(pair, 1) for pair in pairs if pair not in waiting}


def describe(samples: Sequence[Sample]) -> str:
    times = [sample.outage_s for sample in samples]
    spread = f" ({min(times):.1f} to {max(times):.1f})" if min(times) < max(times) else ""
    return f"{median(times):.1f} s{spread}"


def table(pairs: Sequence[Pair], measured: dict[str, list[Sample]]) -> Iterator[str]:
    yield "| model | database | runs | measured | simulated | error (simulated / measured) |"
    yield "|---|---|---:|---:|---:|---:|"
    for pair in pairs:
        real, modelled = measured[pair.model], run_model(pair)
        real_s, modelled_s = (median(s.outage_s for s in samples) for samples in (real, modelled))
        error = f"{modelled_s / real_s:.2f}" if real_s else "no measured outage"
        database = f"{load_backend(pair.database).title} {installed_version(pair)}"
        cells = (f"`{pair.model_backend}`", database, len(real), describe(real), describe(modelled))
        yield f"| {' | '.join(map(str, cells))} | {error} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("models", nargs="*", help=f"default: {', '.join(PAIRS)}")
    parser.add_argument("--runs", type=int, default=3, help="of each database with a leader")
    parser.add_argument("--write", action="store_true", help="rewrite the table in the manual")
    options = parser.parse_args()
    if unknown := [name for name in options.models if name not in PAIRS]:
        parser.error(f"no database for {', '.join(unknown)}; expected {', '.join(PAIRS)}")
    pairs = [PAIRS[name] for name in options.models or PAIRS]
    for pair in pairs:
        installed_version(pair)
    measured = measure(pairs, options.runs)
    text = "".join(f"{line}\n" for line in table(pairs, measured))
    print(text)
    if busy := [name for name, samples in measured.items() if any(s.too_busy for s in samples)]:
        raise SystemExit(f"the machine was too busy for {', '.join(busy)}; don't publish this")
    if options.write:
        page = TABLE.sub(lambda match: match[1] + text + match[2], PAGE.read_text(encoding="utf-8"))
        PAGE.write_text(page, encoding="utf-8")


if __name__ == "__main__":
    main()

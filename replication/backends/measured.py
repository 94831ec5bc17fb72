"""The worst figures of each row of the database results, which ship in ``measured.json``.

The results themselves (``docs/add-ons/record.json``) are not part of the installed package.
``tests/support/manual.py`` regenerates the file from them.
"""

import json
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from functools import cache
from pathlib import Path

FILE = Path(__file__).with_suffix(".json")
OUTAGE, LOSS = "write-outage", "lost-writes"


@dataclass(frozen=True, slots=True)
class Measurement:
    """The worst value of one metric over all valid runs of one database configuration."""

    value: int  # nanoseconds of outage, or a number of lost writes
    scenario: str  # of the run with this value
    version: str  # of the database in that run
    runs: int  # how many valid runs have the metric


def measurements_json(results: Path) -> str:
    """Return the contents of ``measured.json`` for the database results in the file ``results``.

    A run with a doubt is invalid, and so is the outage of a run on a busy machine.
    """
    samples: dict[tuple[str, str], list[tuple[int, str, str]]] = defaultdict(list)
    for run in json.loads(results.read_text(encoding="utf-8"))["runs"]:
        for metric in (LOSS,) if run["busy"] else (LOSS, OUTAGE):
            if not run["doubt"] and (value := run["figures"].get(metric)) is not None:
                samples[run["row"], metric].append((round(value), run["scenario"], run["version"]))
    rows: dict[str, dict[str, object]] = defaultdict(dict)
    for (row, metric), values in sorted(samples.items()):
        rows[row][metric] = asdict(Measurement(*max(values), runs=len(values)))
    return json.dumps(rows, indent=1) + "\n"


@cache
def load_measurements() -> Mapping[tuple[str, str], Measurement]:
    """Return the shipped measurements by row and metric."""
    return {
        (row, metric): Measurement(**table)
        for row, metrics in json.loads(FILE.read_text(encoding="utf-8")).items()
        for metric, table in metrics.items()
    }


def find_measurement(row: str, metric: str) -> Measurement | None:
    """Return the worst measurement of ``metric`` in ``row``, or None if there is none."""
    return load_measurements().get((row, metric))

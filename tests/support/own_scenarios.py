"""Simulates scenarios as users write them: small, and without an answer template."""

from pathlib import Path

from replication.experiments.batch import sweeps
from replication.protocol import Family
from tests.support import reports
from tests.support.shortcuts import simulate_each

HEAD = 'title = "Mine"\nquestion = "What do clients see?"\n'
BOTH = tuple(Family)


def simulate_text(folder: Path, text: str, seeds=None, *, keep=False):
    """Return the findings of each variant and seed; ``keep`` also writes their folders."""
    path = folder / "mine.toml"
    path.write_text(HEAD + text, encoding="utf-8")
    planned = sweeps.plan_runs(
        "simulate", BOTH, sweeps.expand_variants(str(path), (), {}, BOTH), seeds
    )
    return simulate_each(planned, runs=folder / "runs" if keep else None, workers=1)


def summary_text(*runs) -> str:
    """Return what a terminal of 80 columns shows, as one line."""
    return " ".join(reports.terminal(*runs, width=80).split())

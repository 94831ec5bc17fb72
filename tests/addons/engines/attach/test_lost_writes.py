"""A lost write fails a run on an attached cluster, unless an expectation allows it."""

from pathlib import Path
from typing import Any

import pytest

from replication.addons.engines.attach.system import attached
from replication.analysis.analyse import RunHeader, analyse, combine_sides
from replication.analysis.findings import RunFindings
from replication.backends.registry import load_backend
from replication.checker.findings import Verdict
from replication.plan.model import Expectation
from replication.protocol import Backend, Family
from tests.support.histories import NODES, Script


def attach(engine: str, folder: Path) -> Backend:
    file = folder / "shop.toml"
    file.write_text(f'engine = "{engine}"\nprefix = "x/"\nnodes = {{ n1 = "db1" }}\n')
    return attached(str(file))


def run(backend: Backend, lost_count: int, *limits: dict[str, Any]) -> RunFindings:
    """Return the findings of ten writes to different keys, of which some are gone at the end."""
    script = Script(promises=backend.promises(backend.settings_type(), len(NODES)))
    for number in range(10):
        write = script.write("c1", f"k{number}", 20 * number, 20 * number + 10)
        kept = [] if number < lost_count else [write]
        script.final(f"k{number}", *kept)
        for node in NODES:
            script.final_contents(node, f"k{number}", *kept)
    script.sample(100, 10)
    expectations = [Expectation("expect[1]", Family.LEADER, **limit) for limit in limits]
    header = RunHeader("sample", "A sample", "Is it?", 7, 0, {}, "again", expectations)
    return combine_sides(header, {"leader": analyse(script.history)})


@pytest.mark.parametrize("engine", ["postgresql", "patroni", "redis", "redis_cluster", "etcd"])
def test_a_lost_write_fails_the_run(engine: str, tmp_path: Path) -> None:
    backend = attach(engine, tmp_path)
    assert run(backend, 0).verdict is Verdict.VALID
    assert run(backend, 1).verdict is Verdict.VIOLATED


@pytest.mark.parametrize(
    ("limit", "verdict"),
    [
        ({"measure": "lost-writes", "below": 3}, Verdict.VALID),
        ({"measure": "lost-writes", "below": 2}, Verdict.VIOLATED),
        ({"check": "durability", "verdict": "violated"}, Verdict.VALID),
        ({"check": "convergence", "verdict": "valid"}, Verdict.VIOLATED),
    ],
)
def test_only_an_expectation_about_losses_allows_them(
    limit: dict[str, Any], verdict: Verdict, tmp_path: Path
) -> None:
    assert run(attach("redis", tmp_path), 2, limit).verdict is verdict


def test_a_limit_does_not_lift_a_guarantee(tmp_path: Path) -> None:
    limit = {"measure": "lost-writes", "below": 3}
    assert run(attach("etcd", tmp_path), 2, limit).verdict is Verdict.VIOLATED


def test_a_run_without_a_loss_claims_no_guarantee_of_durability(tmp_path: Path) -> None:
    (side,) = run(attach("redis", tmp_path), 0).sides.values()
    assert not side.findings["durability"].promised


def test_a_database_that_the_run_starts_is_held_only_to_its_guarantees() -> None:
    assert run(load_backend("redis"), 2).verdict is Verdict.VALID

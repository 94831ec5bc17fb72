"""The outage and loss figures of ``decide`` agree with the database results."""

import json
from math import inf
from pathlib import Path

from replication.addons.decide.candidates import candidates
from replication.addons.decide.figures import Provenance, product_losses, product_outages
from replication.addons.decide.needs import Needs
from replication.addons.decide.products import load_products
from replication.addons.decide.requirements import rank_options
from replication.addons.decide.sizing import matching_products
from replication.backends import measured
from tests.support.advice_sample import THREE_CONTINENTS, design_of, fake_trials
from tests.support.paths import ROOT

RESULTS = ROOT / "docs/add-ons/record.json"


def test_shipped_measurements_are_current() -> None:
    current = measured.measurements_json(RESULTS)
    assert measured.FILE.read_text() == current, "run: uv run python tests/support/manual.py"


def test_every_figure_of_a_product_holds_against_the_database_results() -> None:
    """The measured figure is the worst of its row, and the one that is used is no better."""
    runs = [run for run in json.loads(RESULTS.read_text())["runs"] if not run["doubt"]]
    seen, compared = [], set()
    for needs in (Needs(), Needs(regions=THREE_CONTINENTS, w=1)):
        for design in candidates(needs):
            for option in rank_options(needs, design, ()):
                if option.product is None:
                    continue
                product = option.product
                seen.append((product.name, product.like))
                row = [run for run in runs if run["row"] == (product.loss_row or product.row)]
                quiet = [run for run in runs if run["row"] == product.row and not run["busy"]]
                for metric, valid, figures, used in (
                    ("write-outage", quiet, option.outages, option.outage),
                    ("lost-writes", row, option.losses, option.loss),
                ):
                    values = {run["figures"].get(metric) for run in valid} - {None}
                    stated = [f.value for f in figures if f.provenance is Provenance.MEASURED]
                    assert stated == ([round(max(values))] if values else [])
                    assert all(used.value >= round(value) for value in values)
                    compared |= {(option.product.name, metric)} if values else set()
    assert all((product.name, product.like) in seen for product in load_products())
    assert {name for name, _ in compared} == {p.name for p in load_products() if p.real}
    assert {metric for _, metric in compared} == {"write-outage", "lost-writes"}


def test_measurements_are_the_worst_of_the_valid_runs_of_all_scenarios(tmp_path: Path) -> None:
    def run(scenario: str, outage: int | None, lost: int, **rest: object) -> dict[str, object]:
        figures = {"lost-writes": lost} | ({"write-outage": outage} if outage else {})
        valid = {"row": "db", "version": "1.2", "doubt": "", "busy": False}
        return valid | {"scenario": scenario, "figures": figures} | rest

    runs = [
        run("crash", 20, 0),
        run("crash", 30, 0),
        run("crash", 90, 1, busy=True),
        run("power", None, 7),
        run("crash", 99, 99, doubt="the fault had no effect"),
    ]
    (tmp_path / "record.json").write_text(json.dumps({"runs": runs}))
    assert json.loads(measured.measurements_json(tmp_path / "record.json")) == {
        "db": {
            "lost-writes": {"value": 7, "scenario": "power", "version": "1.2", "runs": 4},
            "write-outage": {"value": 30, "scenario": "crash", "version": "1.2", "runs": 2},
        }
    }


def test_every_product_has_a_documented_or_derived_outage_and_loss() -> None:
    needs = Needs()
    for product in load_products():
        design = next(entry for entry in candidates(needs) if entry.key in product.like)
        for figures in (product_outages(needs, design, product), product_losses(product)):
            [stated] = [f for f in figures if f.provenance is not Provenance.MEASURED]
            assert stated.provenance in (Provenance.DOCUMENTED, Provenance.DERIVED)
            assert stated.basis


def test_cassandra_is_judged_by_the_row_of_its_consistency_level() -> None:
    for w, row, loses in ((1, "cassandra", True), (2, "cassandra-quorum", False)):
        needs = Needs(w=w)
        design = design_of(needs, "quorum-last")
        cassandra = matching_products(needs, design)[0]
        assert (cassandra.row, "commitlog_sync: batch" in cassandra.set) == (row, not loses)
        assert {option.loss.value > 0 for option in rank_options(needs, design, ())} == {loses}


def test_patroni_has_the_same_derived_outage_in_both_modes() -> None:
    needs = Needs()
    for key in ("synchronous", "asynchronous"):
        design = design_of(needs, key)
        figures = product_outages(needs, design, matching_products(needs, design)[0])
        assert [f.value for f in figures if f.provenance is Provenance.DERIVED] == [36 * 10**9]


def test_outage_of_etcd_grows_with_the_timeouts_that_distant_regions_need() -> None:
    needs = Needs(regions=THREE_CONTINENTS)
    consensus = candidates(needs)[0]
    [etcd] = [o for o in rank_options(needs, consensus, ()) if o.product == load_products()[0]]
    assert etcd.outage.value >= consensus.failover_ms * 10**6 > 4 * 10**9


def test_write_quorum_of_all_replicas_never_meets_an_outage_limit() -> None:
    needs = Needs(w=3)
    assert rank_options(needs, design_of(needs, "quorum-merged"), ())[0].outage.value == inf


def test_leader_without_a_majority_on_either_side_never_meets_an_outage_limit() -> None:
    needs = Needs(regions=THREE_CONTINENTS[:2], n=4)
    options = rank_options(needs, candidates(needs)[0], ())
    assert {option.outage.value for option in options} == {inf}


def test_simulated_outage_counts_only_for_products_that_fail_over_like_the_design() -> None:
    simulated = {
        option.product.name
        for design in candidates(Needs())[:5]
        for option in rank_options(Needs(), design, fake_trials(design))
        if option.product and Provenance.SIMULATED in {f.provenance for f in option.outages}
    }
    assert simulated == {"etcd", "Riak KV"}

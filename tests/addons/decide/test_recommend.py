"""The advice follows the worst known figures, and its alternatives are what other answers give."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from replication.addons.decide.candidates import Candidate, candidates
from replication.addons.decide.conclusion import headline, recommended_products
from replication.addons.decide.needs import Needs
from replication.addons.decide.recommend import Advice, advise
from replication.addons.decide.trials import Trials
from replication.backends import measured
from replication.backends.measured import LOSS, OUTAGE, Measurement
from tests.support.advice_sample import (
    THREE_CONTINENTS,
    advice_for,
    design_of,
    fake_source,
    output_for,
    printed,
)

SECOND_NS = 10**9
ORDERS = Needs(longest_outage_ns=30 * SECOND_NS, one_order=True, together=True)
SESSIONS = Needs(
    THREE_CONTINENTS, longest_outage_ns=SECOND_NS, may_lose_writes=True, may_read_stale=True
)


def advice_with(
    monkeypatch: pytest.MonkeyPatch, needs: Needs, values: dict[tuple[str, str], int]
) -> Advice:
    """Return the advice for ``needs`` if the database results had only ``values``."""
    results = {key: Measurement(value, "real-crash", "1.0", 5) for key, value in values.items()}
    monkeypatch.setattr(measured, "load_measurements", lambda: results)
    return advise(needs, fake_source(needs, candidates(needs)))


@pytest.mark.parametrize(
    ("patroni_s", "used", "limit_s"), [(25, "36.0 s, derived", 36), (40, "40.0 s, measured", 40)]
)
def test_outage_is_judged_by_the_worst_known_figure_which_is_named(
    monkeypatch: pytest.MonkeyPatch, patroni_s: int, used: str, limit_s: int
) -> None:
    """The simulated outage of synchronous standbys, 24 s, would meet the limit of 30 s."""
    values = {("patroni-synchronous", OUTAGE): patroni_s * SECOND_NS}
    advice = advice_with(monkeypatch, ORDERS, values)
    assert [design.key for design in advice.recommended] == ["consensus", "leases"]
    [patroni, _] = advice.options[design_of(ORDERS, "synchronous")]
    assert f"{patroni.outage.text}, {patroni.outage.provenance}" == used
    [longer] = [one for one in advice.others if one.changes[0].value == limit_s * SECOND_NS]
    assert design_of(ORDERS, "synchronous") in longer.advice.recommended


def test_measured_loss_rules_out_a_product_whatever_it_documents(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    advice = advice_with(monkeypatch, ORDERS, {("etcd", LOSS): 3})
    assert headline(advice) == "Use CockroachDB or MongoDB: 2 designs tie."
    expected = "etcd is ruled out by lost writes: 3 writes (measured: worst of 5 runs, version 1.0"
    assert expected in printed(advice)


def test_product_with_too_slow_a_failover_is_not_recommended() -> None:
    for limit_s, names in ((5, ["etcd"]), (12, ["etcd", "MongoDB"])):
        needs = Needs(longest_outage_ns=limit_s * SECOND_NS, one_order=True)
        products = recommended_products(advice_for(needs), design_of(needs, "consensus"))
        assert [product.name for product in products] == names
    expected = "MongoDB is ruled out by its write outage: 12.0 s median (documented"
    assert expected in output_for(Needs(one_order=True))


@pytest.mark.long
@pytest.mark.parametrize("needs", [Needs(), SESSIONS], ids=["default", "sessions"])
def test_alternatives_are_the_advice_for_the_changed_requirements(needs: Needs) -> None:
    """An alternative measures only the designs that can win, but must equal a full comparison."""

    def full_advice(**answers: object) -> Advice:
        changed = replace(needs, **answers)  # type: ignore[arg-type]
        return advise(changed, fake_source(changed, candidates(changed)), lambda *_: None)

    advice = advice_for(needs)
    assert advice.others
    for other in advice.others:
        full = full_advice(**{change.field: change.value for change in other.changes})
        assert headline(full) == headline(other.advice) != headline(advice)
    assert len(advice.others) + len(advice.unchanged) >= 5, "each yes/no answer is tried"
    for change in advice.unchanged:
        assert full_advice(**{change.field: change.value}).advised.key == advice.advised.key


def test_alternative_is_measured_with_the_settings_that_it_allows() -> None:
    asked: list[Candidate] = []

    def source(needs: Needs, wanted: Sequence[Candidate]) -> Trials:
        asked.extend(wanted)
        return fake_source(needs, wanted)

    needs = Needs(may_read_stale=True, one_order=True, may_lose_writes=True)
    advice = advise(needs, fake_source(needs, candidates(needs)), source)
    [lax] = [other for other in advice.others if other.candidate.key == "quorum-last"]
    assert [change.field for change in lax.changes] == ["one_order"]
    assert (lax.candidate.settings["w"], lax.candidate.settings["r"]) == (1, 1)
    assert lax.candidate in asked
    assert any(design.settings.get("default_read") == "linearizable" for design in asked)
    assert "asynchronous" not in {design.key for design in asked}, "its outage rules it out"


def test_stricter_answer_that_no_design_meets_is_reported() -> None:
    output = output_for(SESSIONS)
    assert "you need multi-key transactions: no design meets everything" in output


def test_shorter_outage_limit_is_an_alternative_only_if_a_design_meets_it() -> None:
    patient = output_for(Needs(longest_outage_ns=60 * SECOND_NS, one_order=True))
    assert "If writes must resume in less than" in patient
    assert "must resume in less than" not in output_for(Needs(one_order=True))


def test_leaderless_consensus_is_described_if_it_matters_and_never_recommended() -> None:
    strong, weak = (
        advise(needs, fake_source(needs, candidates(needs))) for needs in (ORDERS, SESSIONS)
    )
    text = printed(strong)
    assert "Accord in Cassandra 6" in text
    assert "pre-release" in text
    assert "MRSC" in text
    assert "EPaxos is for teaching and experiments, not for production" in text
    assert "Accord" not in printed(weak)
    assert "epaxos" not in {candidate.backend for candidate in candidates(ORDERS)}

"""``models.toml`` has values of the right types, and names only what exists."""

import re
import tomllib

import msgspec
import pytest

from replication.analysis.metrics.lookup import measure_problem
from replication.analysis.withheld import LEADER, READS, STALENESS
from replication.backends.models import FILE, LIKE, Model, load_models, parse_model
from replication.backends.registry import load_backend
from replication.plan.model import FaultKind
from replication.plan.resolution.backend_settings import setting_names
from replication.plan.validation.model_limits import (
    CIRCUMSTANCE_TEXTS,
    POWER_LOSS,
    PRODUCT_SPECIFIC,
    Circumstance,
    describe_facts,
)
from replication.protocol import level_name

TABLES = tomllib.loads(FILE.read_text(encoding="utf-8"))
REASON_CHARACTERS_MAX = 130


@pytest.mark.parametrize("name", TABLES)
def test_the_values_of_a_model_have_their_declared_types(name):
    assert msgspec.convert(TABLES[name], Model).system == load_models()[name].system


@pytest.mark.parametrize("name", TABLES)
def test_a_model_names_only_what_exists(name):
    model, backend = load_models()[name], load_backend(LIKE + name)
    settings = {*setting_names(backend.settings_type)}
    assert {*model.adjustable, *model.presets, *model.renames.values()} <= settings
    assert {*model.runs} <= PRODUCT_SPECIFIC.keys() <= {*FaultKind, *Circumstance}
    assert {*model.variants.values()} <= TABLES.keys()
    assert model.crash_loses_s <= model.power_loses_s
    roles = ("", " leader", " follower")
    facts = {f"{kind}{role}" for kind in (*FaultKind, POWER_LOSS) for role in roles}
    facts |= {*Circumstance, *settings, *map(level_name, backend.consistencies)}
    for omission in model.omits:
        assert omission.when
        assert {*omission.when, *omission.given} - facts == set()
        metrics = {*omission.figures} - {READS, STALENESS, LEADER}
        assert [*filter(measure_problem, metrics)] == []


def test_every_fact_of_an_omission_is_described_as_what_it_is():
    assert CIRCUMSTANCE_TEXTS.keys() == {*Circumstance}
    for name, model in load_models().items():
        levels = {*map(level_name, load_backend(LIKE + name).consistencies)}
        for omission in model.omits:
            for fact in (*omission.when, *omission.given):
                is_called_level = describe_facts(model, [fact], "or").startswith("the consistency")
                assert is_called_level == (fact in levels), (name, fact)


@pytest.mark.parametrize("name", TABLES)
def test_each_reason_is_one_short_clause(name):
    for omission in load_models()[name].omits:
        assert len(omission.because) <= REASON_CHARACTERS_MAX
        assert not re.search(r"\.( |$)|`", omission.because)


@pytest.mark.parametrize(
    ("keys", "cause"),
    [({"lacks": []}, "lacks"), ({"omits": [{"when": ["kill"]}]}, "because")],
)
def test_an_unknown_or_missing_key_is_reported_with_its_model(keys, cause):
    with pytest.raises(ValueError, match=rf"models\.toml: \[etcd\]: .*{cause}"):
        parse_model("etcd", {**TABLES["etcd"], **keys})

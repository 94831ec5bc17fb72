"""A subclass that overrides public methods with the signatures of a release keeps working.

A new parameter is harmless to a method's callers, but an earlier override does not accept it. So
pass it only to an override that has it, and say how in ``tests/earlier/exceptions.toml``.
"""

import tomllib
from inspect import isroutine

import pytest

from replication import api, compat
from replication.engines.engine import Engine
from replication.replica import Replica
from tests.support import old_subclasses
from tests.support.api_snapshot import import_name, parameters
from tests.support.old_subclasses import CORES, RELEASES, released_classes, subclass_for
from tests.support.paths import TESTS

EARLIER = TESTS / "earlier"


def unaccepted(old, new):
    """Return the parameters of ``new`` with which a valid call fails on an override for ``old``."""
    names = [parameter.rstrip("=") for parameter in old]
    takes_any_keyword = any(name.startswith("**") for name in old)
    keywords = new[new.index("*") :] if "*" in new else []
    found = []
    for parameter in new:
        name = parameter.rstrip("=")
        if name in names:
            if parameter not in old and parameter != name:
                found.append(name)  # it has become optional
        elif name != "*" and not (takes_any_keyword and parameter in keywords):
            found.append(name)
    return found


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("self a b=", "self a b=", []),
        ("self * a", "self * a b=", ["b"]),
        ("self a", "self a b=", ["b"]),
        ("self a", "self a=", ["a"]),
        ("self a", "self renamed", ["renamed"]),
        ("self **options", "self * a= **options", []),
    ],
)
def test_each_kind_of_new_parameter_is_detected(old, new, expected):
    assert unaccepted(old.split(), new.split()) == expected


def surviving_classes(release):
    """Yield the name, the present class and the released members of each class."""
    for name, members in released_classes(release).items():
        try:
            yield name, import_name(name), members
        except (ImportError, AttributeError):
            continue  # test_public_api.py reports it


@pytest.mark.needs("linux")
def test_no_method_has_a_new_parameter_but_the_listed_ones():
    assert sorted(RELEASES) == sorted(path.parent.name for path in EARLIER.glob("*/api.txt"))
    found = set()
    for release in RELEASES:
        for name, cls, members in surviving_classes(release):
            for member, old in members.items():
                method = getattr(cls, member, None)
                if member != "__init__" and isroutine(method):
                    found |= {f"{name}.{member}: {p}" for p in unaccepted(old, parameters(method))}
    listed = tomllib.loads((EARLIER / "exceptions.toml").read_text("utf-8"))["new_parameter"]
    assert all(entry["reason"] for entry in listed)
    assert found == {method for entry in listed for method in entry["methods"]}


@pytest.mark.needs("linux")
@pytest.mark.parametrize("release", RELEASES)
def test_no_class_has_a_new_abstract_method(release):
    for name, cls, members in surviving_classes(release):
        assert {*getattr(cls, "__abstractmethods__", ())} <= {*members}, name


@pytest.mark.needs("linux")
@pytest.mark.parametrize("release", RELEASES)
def test_overrides_of_replica_and_engine_are_recognised(release):
    """One that did not fit would be skipped as a member of the subclass's own."""
    for name, cls, _ in surviving_classes(release):
        if cls in (Replica, Engine):
            assert compat.wrong_overrides(subclass_for(release, name), cls, ()) == {}


def scenario_with(core, release):
    family = CORES[core][0].partition(".")[0]
    changes = [f"cluster.{family}={old_subclasses.__name__}:{core}_{release}", f"run.side={family}"]
    if core == "CertifiedCore":
        changes.append("leader.old.mode=certified")
    return api.load_scenario(EARLIER / "8971c842/small.toml", [*changes, "expect=[]"]), family


def distinct_cores():
    """Return each public core with the first release of each set of signatures that it has had."""
    first = {}
    for release in RELEASES:
        for core, (package, _) in CORES.items():
            if members := released_classes(release).get(f"{package}.{core}"):
                first.setdefault((core, repr(members)), (core, release))
    return [*first.values()]


@pytest.mark.long
@pytest.mark.parametrize(("core", "release"), distinct_cores())
def test_a_subclass_of_a_core_runs_in_the_simulator(core, release, tmp_path):
    scenario, family = scenario_with(core, release)
    old_subclasses.calls.clear()
    side = api.simulate(scenario, runs=tmp_path).sides[family]
    assert side.problems == []
    assert side.operations["ok"] > 0
    assert old_subclasses.calls["submit"] > 0


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.core_cases("RaftCore", "DynamoCore")
@pytest.mark.parametrize("core", CORES)
def test_a_subclass_of_a_core_runs_on_real_nodes(core, tmp_path):
    scenario, family = scenario_with(core, "all")
    side = api.run(scenario, [family], runs=tmp_path).sides[family]
    assert side.problems == []
    assert side.operations["ok"] > 0

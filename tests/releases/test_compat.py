"""The public Python names of earlier releases keep working."""

import asyncio
import re
import runpy
import subprocess
import sys
from dataclasses import replace
from importlib import import_module
from importlib.util import find_spec
from inspect import getsource, signature
from pkgutil import resolve_name
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest

import replication
from replication import api, compat
from replication.addons.engines.engine import Engine, StoredValue
from replication.addons.engines.host import Host
from replication.backends.registry import load_backend
from replication.protocol import Core, Membership
from replication.replica import Record, Replica
from tests.support.api_snapshot import import_name, members
from tests.support.paths import ROOT
from tests.support.requirements import DATABASES

EARLIER = ROOT / "tests/earlier"


def test_every_name_in_the_manual_resolves_without_an_alias() -> None:
    manual = (ROOT / "docs/reference/python-api.md").read_text()
    rows = re.findall(r"^\| `(replication[\w.]*)` \| (.*?) \|", manual, re.MULTILINE)
    assert rows
    for module, names in rows:
        for name in set(re.findall(r"`(\w+)`", names)) - {"replicated", "replicated_session"}:
            assert name not in compat.NAMES.get(module, {})
            import_name(f"{module}.{name}")


def test_an_alias_is_its_target_and_hides_no_submodule() -> None:
    for name, aliases in compat.NAMES.items():
        module = import_module(name)
        for old, target in aliases.items():
            assert getattr(module, old) == resolve_name(target)
            assert not (hasattr(module, "__path__") and find_spec(f"{name}.{old}"))


def test_renamed_members_exist_under_both_names() -> None:
    for name, renames in compat.MEMBERS.items():
        cls = resolve_name(name)
        for old, new in renames.items():
            assert old in vars(cls), f"{name} lacks @with_old_members"
            assert hasattr(cls, new) or new in cls.__annotations__ or new in assigned_in_init(cls)


def assigned_in_init(cls: Any) -> tuple[str, ...]:
    return tuple(cls.__init__.__code__.co_names)


def test_renamed_parameters_are_accepted_under_both_names(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, renames in compat.KEYWORDS.items():
        function = resolve_name(name)
        assert hasattr(function, "__wrapped__"), f"{name} lacks @with_old_keywords"
        assert set(renames.values()) <= set(signature(function).parameters)

    def identity(new: int) -> int:
        return new

    monkeypatch.setitem(compat.KEYWORDS, f"{__name__}:{identity.__qualname__}", {"old": "new"})
    call: Any = compat.with_old_keywords(identity)
    assert call(1) == call(old=1) == call(new=1) == 1
    with pytest.raises(TypeError, match="multiple values"):
        call(old=1, new=2)


@pytest.mark.parametrize(
    "name", ["analysis.analyse", "decide.candidates", "exchange.export", "plan.describe"]
)
def test_a_function_that_was_exported_under_its_module_name_is_callable(name: str) -> None:
    module = import_name(f"replication.{name}")
    assert module is import_module(f"replication.{name}")
    assert module.__call__ is getattr(module, name.split(".")[1])


def test_a_submodule_of_a_moved_package_is_not_loaded_twice() -> None:
    assert import_module("replication.swarm.seeds") is import_module("replication.fuzz.seeds")
    with pytest.raises(ModuleNotFoundError):
        import_module("replication.swarm.nothing")


def test_the_old_run_package_does_not_hide_the_run_function() -> None:
    import_name("replication.run.Stage")
    assert import_name("replication.run.load.Driver") is import_name(
        "replication.runner.load.Driver"
    )
    assert replication.run is api.run


def test_aliases_import_nothing_until_they_are_used() -> None:
    packages = ["analysis", "checker", "checker.formats", "plan", "simulation"]
    code = "".join(f"import replication.{name}\n" for name in packages)
    code += "import sys; print(*(name for name in sys.modules if name.startswith('replication.')))"
    output = subprocess.check_output([sys.executable, "-c", code], cwd=ROOT, text=True)
    assert set(output.split()) == {
        f"replication.{name}" for name in [*packages, "compat", "util", "util.module_path", "run"]
    }


@pytest.mark.parametrize("release", ["9aa0de6", "d679dd64", "3887bec4", "8971c842"])
def test_the_released_adapter_template_works(release: str) -> None:
    template = runpy.run_path(str(EARLIER / release / "adapter_template.py.txt"))
    backend = template["backend"]
    settings = backend.settings_type()
    host: Any = type("FakeHost", (), {"node": "n1"})
    engine = backend.engine(settings, {"n1": host})
    assert isinstance(engine, Engine)
    assert compat.wrong_engine_overrides(backend.engine, Engine) == []
    assert backend.promises(settings, 3).durable

    async def ask(host: Host, *words: str) -> str:
        return "green"

    vars(engine).update(_ask=ask, _send_request=ask)
    [level] = backend.consistencies
    assert asyncio.run(engine.read(host, "color", level)) == StoredValue("green")


def adapter_class(**own: object) -> Any:
    required = dict.fromkeys(Engine.__abstractmethods__)
    return type("Adapter", (Engine,), {**required, **own})


def test_base_classes_leave_every_private_name_to_their_subclasses() -> None:
    replica = Replica(Membership("n1", ("n1",)), Random(1))
    instances = [replica, adapter_class()(None, {})]
    names = {name for one in (*instances, Record, Core) for name in dir(one)}
    for base in (Replica, Record, Core, *Engine.__mro__[:-2]):
        names |= set(re.findall(r"(?:self|cls)\.(\w+)", getsource(base)))
    of_python = {"_abc_impl", "_is_protocol", "_is_runtime_protocol"}
    assert {name for name in names if re.match("_[a-z]", name)} <= of_python


@pytest.mark.parametrize("name", sorted({*members(Engine)} - compat._FIRST_ENGINE_MEMBERS))
def test_an_adapter_may_have_its_own_member_under_a_later_name(name: str) -> None:
    def helper(self: object, a: int, b: int, c: int, d: int, e: int) -> None: ...

    adapter = adapter_class(**{name: helper})(None, {"n1": "host"})
    plain = compat.engine_interface(adapter_class()(None, adapter.hosts))
    assert getattr(adapter, name).__func__ is helper
    seen = compat.engine_interface(adapter)
    renames = compat.MEMBERS[f"{Engine.__module__}:Engine"]
    current = renames.get(name, name)
    found, default = getattr(seen, current), getattr(plain, current)
    assert getattr(found, "__func__", found) == getattr(default, "__func__", default)


@pytest.mark.parametrize(
    ("own", "expected"),
    [
        ({"reuse": lambda self: None}, "`async def reuse(self, settings)`"),
        ({"renew": lambda self, host: None}, "`async def renew(self, host, script)`"),
        ({"owners": lambda self: None}, "`def owners(self, key)`"),
        ({"synced": classmethod(lambda cls: None)}, "`@classmethod def synced(cls, settings)`"),
        ({"client_ports": lambda self: ()}, "a value"),
        ({"renew": lambda self, host, script: "", "reset_database": lambda self: ""}, None),
        ({"loads": lambda self, text: text}, None),
    ],
)
def test_loading_an_adapter_warns_of_an_override_that_does_not_fit(
    own: dict[str, object],
    expected: str | None,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    template = runpy.run_path(str(EARLIER / "9aa0de6/adapter_template.py.txt"))["backend"]
    backend = replace(template, engine=type("Adapter", (template.engine,), own))
    monkeypatch.setitem(sys.modules, "adapter", SimpleNamespace(backend=backend))
    load_backend("adapter:backend")
    printed = capsys.readouterr().err.splitlines()
    assert len(printed) == bool(expected)
    for line in printed:
        assert line.startswith(f"warning: Adapter.{next(iter(own))} is ")
        assert line.endswith(f", expected {expected}")


@pytest.mark.parametrize("name", DATABASES)
def test_every_override_of_a_built_in_adapter_fits(name: str) -> None:
    adapter = load_backend(name).engine
    assert adapter is not None
    assert compat.wrong_engine_overrides(adapter, Engine) == []


def test_attributes_of_an_adapter_hide_no_later_method() -> None:
    async def renew(self: object, host: Host, script: str) -> str:
        return "fresh"

    async def failover(self: object) -> None: ...

    adapter = adapter_class(renew=renew, failover=failover, together=False)(None, {})
    adapter.needs_restart = adapter.reset_database = adapter.first_host = True
    seen = compat.engine_interface(adapter)
    assert asyncio.run(seen.needs_restart(None)) is False
    assert asyncio.run(seen.reset_database(None, "")) == "fresh"
    assert (seen.starts_in_parallel, seen.conditions("Old")) == (False, "")
    seen.hosts = {"n1": "moved"}
    assert (adapter.hosts, adapter.first_host) == ({"n1": "moved"}, True)
    assert isinstance(seen, Engine)

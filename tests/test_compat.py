"""The public Python names of earlier releases keep working."""

import asyncio
import re
import runpy
import subprocess
import sys
from importlib import import_module
from importlib.util import find_spec
from inspect import signature
from pkgutil import resolve_name
from typing import Any

import pytest

import replication
from replication import api, compat
from replication.addons.engines.engine import Engine, Host, StoredValue
from tests.support.api_snapshot import import_name
from tests.support.paths import ROOT

EARLIER = ROOT / "tests/earlier"


def test_every_name_in_the_manual_resolves_without_an_alias() -> None:
    manual = (ROOT / "docs/python.md").read_text()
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
    assert set(output.split()) == {f"replication.{name}" for name in [*packages, "compat", "run"]}


def test_the_released_adapter_template_works() -> None:
    template = runpy.run_path(str(EARLIER / "9aa0de6/adapter_template.py.txt"))
    backend = template["backend"]
    settings = backend.settings_type()
    host: Any = type("FakeHost", (), {"node": "n1"})
    engine = backend.engine(settings, {"n1": host})
    assert isinstance(engine, Engine)
    assert backend.promises(settings, 3).durable

    async def ask(host: Host, *words: str) -> str:
        return "green"

    vars(engine)["_ask"] = ask
    [level] = backend.consistencies
    assert asyncio.run(engine.read(host, "color", level)) == StoredValue("green")

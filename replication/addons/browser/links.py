"""Checks what a link asks for. Anyone can write a link, so it may name no code and no file."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path

from replication.addons.live.library import InstalledScenarios
from replication.backends.registry import LIKE
from replication.errors import ConfigError
from replication.plan.files import read_toml
from replication.plan.load import apply_overrides, shipped_files, split_variant
from replication.plan.plan import Plan
from replication.protocol import Family

# The keys "leader" and "leaderless" also hold the target of a fault on that side.
_HARMLESS_PREFIXES = (LIKE, "first-replica-of:", "coordinator-of:")


def require_no_code(tables: Mapping[str, object], allowed: Collection[str] = ()) -> None:
    """Raise ConfigError if a scenario names a module, program or file that is not ``allowed``."""
    if "suite" in tables:
        raise ConfigError(["this is a suite, expected a scenario; use `replication simulate`"])
    for name in _named_systems(tables):
        if ":" in name and not name.startswith(_HARMLESS_PREFIXES) and name not in allowed:
            advice = 'choose a built-in system such as "raft", or a model such as "like:etcd"'
            raise ConfigError([f'a scenario on this page cannot load "{name}"; {advice}'])


def _named_systems(value: object, key: str = "") -> Iterator[str]:
    """Yield each text below ``value`` that may select a system, also in overrides (``set``)."""
    match value:
        case dict():
            for name, inner in value.items():
                yield from _named_systems(inner, name)
        case list():
            for inner in value:
                yield from _named_systems(inner, key)
        case str() if key == "set":
            path, _, text = value.partition("=")
            parsed, _ = apply_overrides({}, [f"value={text}"])
            yield from _named_systems(parsed.get("value"), path.strip().rpartition(".")[2])
        case str() if key in [*Family]:
            yield value


class SiteScenarios(InstalledScenarios):
    """The scenarios of a static live page: the built-in ones, and the files in ``folder``.

    An override may select only a built-in system or one of ``backends``.
    """

    def __init__(self, folder: Path, backends: Collection[str] = ()) -> None:
        self._files = {path.stem: path for path in sorted(folder.glob("*.toml"))}
        self._backends = backends

    def plan(self, name: str, settings: Sequence[str], seed: int | None = None) -> Plan:
        require_no_code({"set": [*settings]}, self._backends)
        file, variant = split_variant(name)
        if path := self._files.get(file.removesuffix(".toml")):
            name = f"{path}:{variant}" if variant else str(path)
        elif file and file not in shipped_files():
            raise ConfigError([f'this page does not include the scenario "{name}"'])
        return super().plan(name, settings, seed)

    @property
    def questions(self) -> Mapping[str, str]:
        own = {name: read_toml(path).get("question") for name, path in self._files.items()}
        return {**super().questions, **{name: str(text) for name, text in own.items() if text}}

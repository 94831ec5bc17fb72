"""Plants a bug in a protocol by editing its source code as it is imported.

The bugs are listed in ``tests/support/planted/SET-PROTOCOL.toml``. The set ``tuning`` is what the
fuzzer is tuned against; ``holdout`` was written without knowledge of the fuzzer, and is only
measured. A holdout set that has guided a change to the fuzzer becomes part of ``retired``. No file
is changed, and the bug exists only in the process that plants it:

    python -m tests.support.planting BUG replication fuzz storm --seeds 1-50 --workers 1
    python -m tests.support.planting BUG pytest tests/leader/raft
"""

import runpy
import sys
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import spec_from_file_location
from pathlib import Path
from types import CodeType

FOLDER = Path(__file__).with_name("planted")
ROOT = Path(__file__).parents[2]


@dataclass(frozen=True)
class Edit:
    """Replaces the text ``old``, which occurs once in ``file``, with ``new``."""

    file: str
    old: str
    new: str


@dataclass(frozen=True)
class Bug:
    name: str
    set: str
    protocol: str
    description: str
    guarantee: str  # the guarantee that the bug violates
    edits: tuple[Edit, ...]
    source: str = ""  # the published bug that it imitates
    witness: str = ""  # a test that passes on the correct protocol, and fails with the bug

    def sources(self) -> dict[str, str]:
        """Return the text of each file that the bug changes."""
        texts: dict[str, str] = {}
        for edit in self.edits:
            text = texts.get(edit.file) or (ROOT / edit.file).read_text(encoding="utf-8")
            found = text.count(edit.old)
            assert found == 1, f"{self.name}: {edit.old!r} occurs {found} times in {edit.file}"
            texts[edit.file] = text.replace(edit.old, edit.new)
        return texts


def load_bugs() -> dict[str, Bug]:
    """Return the bugs of all sets by name."""
    bugs = {}
    for path in sorted(FOLDER.glob("*.toml")):
        set_name, protocol = path.stem.split("-")
        for table in tomllib.loads(path.read_text(encoding="utf-8"))["bug"]:
            edits = tuple(Edit(**edit) for edit in table.pop("edit"))
            assert table["name"] not in bugs, f"two bugs are named {table['name']}"
            bugs[table["name"]] = Bug(set=set_name, protocol=protocol, edits=edits, **table)
    return bugs


class _EditedLoader(SourceFileLoader):
    def __init__(self, name: str, path: str, text: str) -> None:
        super().__init__(name, path)
        self._text = text

    def get_code(self, fullname: str) -> CodeType:
        """Compile the edited text, without reading or writing cached bytecode."""
        return compile(self._text, self.path, "exec", dont_inherit=True)


class _EditedFinder:
    def __init__(self, bug: Bug) -> None:
        self.modules = {
            file.removesuffix(".py").removesuffix("/__init__").replace("/", "."): (file, text)
            for file, text in bug.sources().items()
        }

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        if name not in self.modules:
            return None
        file, text = self.modules[name]
        location = str(ROOT / file)
        return spec_from_file_location(name, location, loader=_EditedLoader(name, location, text))


def plant(bug: Bug) -> None:
    """Plant ``bug`` in this process, which must not have imported the protocol yet."""
    finder = _EditedFinder(bug)
    imported = finder.modules.keys() & sys.modules.keys()
    assert not imported, f"already imported: {sorted(imported)}"
    sys.meta_path.insert(0, finder)


def main(arguments: Sequence[str]) -> None:
    name, module, *rest = arguments
    plant(load_bugs()[name])
    sys.argv = [module, *rest]
    runpy.run_module(module, run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main(sys.argv[1:])

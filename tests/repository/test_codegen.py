"""The committed protobuf modules match the .proto files."""

import ast
import re
from pathlib import Path

from tests.support.codegen import ROOT, generate, proto_files

PACKAGES = ("replication/v1", "leader/v1", "leaderless/v1")


def generated(base: Path) -> dict[str, str]:
    return {
        str(path.relative_to(base)): path.read_text()
        for package in PACKAGES
        for path in sorted((base / package).glob("*_pb2*.py*"))
    }


def compiler_versions(modules: dict[str, str]) -> set[str]:
    text = "".join(modules.values())
    return set(re.findall(r"(?:Python Version:|GENERATED_VERSION =) (.+)", text))


def descriptors(modules: dict[str, str]) -> dict[str, bytes]:
    """Return the serialized .proto file in each module, which every compiler writes alike."""
    return {
        name: ast.literal_eval(match[1])
        for name, text in modules.items()
        if (match := re.search(r"AddSerializedFile\((b'.*')\)", text))
    }


def test_committed_modules_match_the_proto_files(tmp_path: Path) -> None:
    generate(tmp_path)
    fresh, committed = generated(tmp_path), generated(ROOT)
    assert sorted(fresh) == sorted(committed)
    # The newest Python has no wheels of the compiler that wrote the committed modules.
    if compiler_versions(fresh) != compiler_versions(committed):
        fresh, committed = descriptors(fresh), descriptors(committed)
        assert len(fresh) == len(committed) == len(proto_files())
    stale = [name for name, content in fresh.items() if committed[name] != content]
    assert not stale, f"run: uv run python tests/support/codegen.py (stale: {stale})"

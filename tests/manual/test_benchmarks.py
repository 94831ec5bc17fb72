"""The benchmarks document themselves, as ``docs/contributing/development.md`` says."""

from tests.support.paths import TESTS, files_in


def test_every_benchmark_gives_its_command_or_is_used_by_another() -> None:
    folder = TESTS / "benchmarks"
    texts = {
        path.name: path.read_text(encoding="utf-8")
        for path in files_in(folder)
        if path.parent == folder
    }
    undocumented = []
    for name in {path.relative_to(folder).parts[0] for path in files_in(folder)}:
        stem, text = name.removesuffix(".py"), texts.get(name, "")
        has_command = f"benchmarks.{stem}" in text or f"benchmarks/{name}" in text
        is_used = any(stem in other for owner, other in texts.items() if owner != name)
        if not (has_command or is_used or name.startswith("_")):
            undocumented.append(name)
    assert undocumented == []

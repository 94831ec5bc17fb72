"""A test's level follows from its markers, and the gate accepts only the skips that it expects."""

import pytest

from tests.support import levels

MATRIX = """
@pytest.mark.long
@pytest.mark.core_cases("1")
@pytest.mark.parametrize("number", [1, 2])
def test_case(number): pass

@pytest.mark.needs(database_in="name")
@pytest.mark.parametrize("name", ["etcd", "galera"])
def test_database(name): pass

@pytest.mark.needs("root")
def test_root(): pass

@pytest.mark.processes
def test_nodes(): pass
"""


@pytest.fixture
def run(pytester, pytestconfig, monkeypatch):
    """A function that runs pytest on a text, on a machine that lacks every requirement."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setattr(levels, "skip_reason", "needs {}".format)
    pytester.makeini("[pytest]\nmarkers = " + "\n  ".join(pytestconfig.getini("markers")))

    def run(text, *options):
        pytester.makepyfile(test_sample=f"import pytest\n{text}")
        return pytester.inline_run("-p", "no:faulthandler", *options, plugins=[levels])

    return run


@pytest.mark.parametrize(
    ("expression", "names"),
    [
        ("not long", ["test_nodes"]),
        ("long and not extended", ["test_case[1]", "test_database[etcd]", "test_root"]),
        ("extended", ["test_case[2]", "test_database[galera]"]),
        ("engines", ["test_database[etcd]", "test_database[galera]"]),
    ],
)
def test_markers_decide_the_level(run, expression, names):
    session = run(MATRIX, "-m", expression).getcall("pytest_collection_finish").session
    assert [item.name for item in session.items] == names


def test_quick_cases_leave_the_other_cases_to_the_full_level(run):
    text = MATRIX.replace("@pytest.mark.long\n@pytest.mark.core_cases", "@pytest.mark.quick_cases")
    items = run(text, "-k", "test_case").getcall("pytest_collection_finish").session.items
    assert [item.get_closest_marker("long") is not None for item in items] == [False, True]


@pytest.mark.parametrize(
    ("options", "passed_skipped_failed"),
    [
        ([], [2, 4, 0]),
        (["--strict-skips"], [2, 0, 4]),
        (["--strict-skips", "--expect-skip=linux"], [2, 1, 3]),
    ],
)
def test_an_unexpected_skip_fails(run, options, passed_skipped_failed):
    assert run(MATRIX, *options).countoutcomes() == passed_skipped_failed


def test_a_linux_only_file_is_skipped_without_being_imported(run, monkeypatch):
    monkeypatch.setattr(levels, "LINUX_ONLY", ["test_sample.py"])
    assert run("import missing").countoutcomes() == [0, 1, 0]
    assert run("import missing", "--strict-skips").countoutcomes() == [0, 0, 1]


@pytest.mark.parametrize("name", ['"1"', '"root"'])
def test_a_misspelled_case_or_requirement_is_an_error(run, name):
    [failure] = run(MATRIX.replace(name, '"typo"')).getfailedcollections()
    assert "typo" in failure.longreprtext

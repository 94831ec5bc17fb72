"""A pytest plugin that puts each test in one level of ``.ci/run``, and skips what cannot run.

A test is quick unless it is marked ``long`` or ``extended``. The plugin adds these markers where
``needs``, ``quick_cases`` or ``core_cases`` implies them. So a test's level depends only on its
source, never on the date or on what is installed.
"""

import pytest

from tests.support.requirements import DATABASES, EXTENDED_DATABASES, NAMES, skip_reason

# These test or import modules that need Linux. Elsewhere they are skipped without being imported.
LINUX_ONLY = [
    "tests/addons/engines",
    "tests/addons/maelstrom",
    "tests/addons/record",
    "tests/addons/service",
    "tests/running/cluster",
    "tests/running/host",
    "tests/experiments/batch/test_measure.py",
    "tests/checker/formats/columnar/test_objects.py",
    "tests/leader/databases/test_postgresql.py",
    "tests/running/runner/test_faults.py",
    "tests/running/simulation/test_triggers.py",
    "tests/experiments/suite/report/test_compose.py",
    "tests/experiments/suite/test_databases.py",
    "tests/experiments/suite/test_execute.py",
    "tests/experiments/suite/test_progress.py",
    "tests/experiments/suite/test_shipped.py",
    "tests/manual/test_pages.py",
    "tests/releases/test_earlier_releases.py",
    "tests/manual/test_limits.py",
    "tests/util/test_tasks.py",
    "tests/testing/test_testing.py",
]


def pytest_addoption(parser):
    parser.addoption("--strict-skips", action="store_true", help="fail the tests that skip")
    parser.addoption(
        "--expect-skip",
        action="append",
        default=[],
        choices=sorted(NAMES),
        metavar="REQUIREMENT",
        help="with --strict-skips: tests may skip for lack of this, such as linux or root",
    )


def requirements(item):
    """Return the names of what a test needs."""
    names = ["linux"] if item.get_closest_marker("processes") else []
    for marker in item.iter_markers("needs"):
        names += marker.args
        if parameter := marker.kwargs.get("database_in"):
            names.append(item.callspec.params[parameter])
    return names


def case_id(item):
    return item.name.partition("[")[2].removesuffix("]")


def assign_level(item, siblings):
    """Add the markers that a test's own markers imply. ``siblings`` are the ids of its cases."""
    needed = set(requirements(item))
    if unknown := needed - NAMES:
        raise pytest.Collector.CollectError(f"{item.name} needs {unknown}, not among {NAMES}")
    for name, level_of_others in (("quick_cases", "long"), ("core_cases", "extended")):
        if chosen := item.get_closest_marker(name):
            if unknown := set(chosen.args) - siblings:
                problem = f"{item.originalname} has no case {unknown}, only {siblings}"
                raise pytest.Collector.CollectError(problem)
            if case_id(item) not in chosen.args:
                item.add_marker(level_of_others)
    if needed.intersection(DATABASES):
        item.add_marker("engines")
    if needed.intersection(EXTENDED_DATABASES):
        item.add_marker("extended")
    if needed - {"linux"} or item.get_closest_marker("extended"):
        item.add_marker("long")


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem():
    collected = yield
    if isinstance(collected, list):
        siblings = set(map(case_id, collected))
        for item in collected:
            assign_level(item, siblings)
    return collected


class LinuxOnlyModule(pytest.Module):
    """A test file that is skipped without being imported."""

    def collect(self):
        pytest.skip(skip_reason("linux"))


def pytest_pycollect_makemodule(module_path, parent):
    places = [parent.config.rootpath / place for place in LINUX_ONLY]
    if skip_reason("linux") and any(map(module_path.is_relative_to, places)):
        return LinuxOnlyModule.from_parent(parent, path=module_path)
    return None


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    for name in requirements(item):
        if reason := skip_reason(name):
            pytest.skip(reason)


def fail_if_unexpectedly_skipped(report, config):
    if report.skipped and config.option.strict_skips and not hasattr(report, "wasxfail"):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        if reason not in map(skip_reason, config.option.expect_skip):
            report.outcome, report.longrepr = "failed", f"Unexpected skip: {reason}"
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item):
    return fail_if_unexpectedly_skipped((yield), item.config)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    return fail_if_unexpectedly_skipped((yield), collector.config)


def sample_sizes(usual, extended):
    """Give a randomized test the parameter ``size``, with a larger one in the extended level."""
    return pytest.mark.parametrize(
        "size", [usual, pytest.param(extended, marks=pytest.mark.extended)]
    )


def quick_and_long(quick, long):
    """Give a randomized test the parameter ``size``, with a small one in the quick level."""
    return pytest.mark.parametrize("size", [quick, pytest.param(long, marks=pytest.mark.long)])

"""Settings of the whole suite."""

import gc
import os
import signal

import pytest
from hypothesis import settings

from replication.util.module_path import SINGLE_THREADED_LIBRARIES

pytest_plugins = ["pytester", "tests.support.levels"]

os.environ.update(SINGLE_THREADED_LIBRARIES)

# The tests' own gRPC and HTTP clients would ask a proxy for the loopback addresses too.
_UNPROXIED = os.environ.get("no_proxy") or os.environ.get("NO_PROXY")
for _name in ("no_proxy", "NO_PROXY", "no_grpc_proxy"):
    os.environ[_name] = ",".join(filter(None, (_UNPROXIED, "localhost,127.0.0.1,127.0.0.0/8,::1")))

# No deadlines, because test machines are shared. Only the extended level tries new examples.
settings.register_profile("default-suite", deadline=None, derandomize=True, max_examples=40)
settings.register_profile("extended", deadline=None, derandomize=False, max_examples=300)
settings.load_profile("default-suite")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--rerecord",
        action="store_true",
        help="re-record tests/leader/raft/transcripts instead of comparing with them; review "
        "the diff",
    )


def pytest_configure() -> None:
    # A script's background job ignores SIGINT, and so would the commands that tests interrupt.
    signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_collection() -> None:
    """Collection creates many objects that stay, so the garbage collector would only scan."""
    gc.disable()


def pytest_collection_finish() -> None:
    """Keep the garbage collector from rescanning all modules and test items during every test."""
    gc.collect()
    gc.freeze()
    gc.set_threshold(50_000)
    gc.enable()

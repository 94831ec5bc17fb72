"""Settings of the whole suite."""

import pytest
from hypothesis import settings

# No deadlines, because test machines are shared. Every run tries the same examples.
settings.register_profile("default-suite", deadline=None, derandomize=True)
settings.load_profile("default-suite")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--rerecord",
        action="store_true",
        help="re-record tests/leader/raft/transcripts instead of comparing with them; review "
        "the diff",
    )

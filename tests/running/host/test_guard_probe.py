"""A grpcio that is newer than the tested ones must pass a trial of the owner guard."""

from collections.abc import Iterator

import pytest

from replication.errors import ConfigError
from replication.running.host import guard_probe

pytestmark = [pytest.mark.long, pytest.mark.processes]

# Each of these imitates a change in gRPC, by changing the guard before the trial.
SHIFTED_STRUCTURE = """
import ctypes, resource
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
from replication.running.host.owner_guard import OWNER_GUARD as guard
table = (ctypes.c_void_p * 5)()
table[4] = ctypes.cast(guard._methods.mutate_fd_2, ctypes.c_void_p)
guard._mutator.methods = ctypes.cast(table, type(guard._mutator.methods))
"""
ONLY_LISTENERS = """
from replication.running.host import owner_guard
owner_guard.OWNER_GUARD._methods.mutate_fd_2 = owner_guard._Mutate(lambda *_: True)
"""


@pytest.fixture(autouse=True)
def untested_grpcio(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(guard_probe, "NEWEST_TESTED_GRPCIO", (1, 0))
    guard_probe.require_working_guard.cache_clear()
    yield
    guard_probe.require_working_guard.cache_clear()


def test_the_installed_grpcio_passes() -> None:
    guard_probe.require_working_guard()


@pytest.mark.parametrize("change", [SHIFTED_STRUCTURE, ONLY_LISTENERS], ids=["crash", "bypass"])
def test_a_grpcio_that_breaks_the_guard_is_named(
    change: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(guard_probe, "PROBE_PROGRAM", change + guard_probe.PROBE_PROGRAM)
    with pytest.raises(ConfigError, match=r"grpcio \S+ cannot keep other users out"):
        guard_probe.require_working_guard()

"""The backend that runs an external Maelstrom program as a cluster: ``--leader node:./my-node``."""

import os
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from replication.addons.maelstrom.system import MaelstromCluster
from replication.errors import ConfigError
from replication.promises import Promises
from replication.protocol import Backend, Family, setting

ELF, SCRIPT = b"\x7fELF", b"#!"
FIRST_LINE_MAX = 256


@dataclass(frozen=True, slots=True)
class NodeSettings:
    """The settings of a backend whose nodes are external Maelstrom programs."""

    first: int = setting(
        1, "number in the first node's id: 1 for n1, or 0 for n0 as with Maelstrom's --node-count"
    )

    def problems(self, members: int) -> Iterable[str]:
        if self.first not in (0, 1):
            yield f"first is {self.first}, expected 0 or 1"


def program(name: str) -> Backend:
    """Return a backend that runs the external Maelstrom program that ``name`` points to.

    ``name`` is "leader:PATH", "leaderless:PATH", or just "PATH", which means the leader side.

    Raises ConfigError if the path is not a program that can be started.
    """
    side, _, location = name.partition(":")
    if side not in [*Family]:
        side, location = Family.LEADER, name
    if not location:
        raise ConfigError(["expected the path of a program, such as node:./my-node"])
    path = Path(location).expanduser()
    if problem := _executable_problem(path):
        raise ConfigError([f"{location}: {problem}"])
    family = Family(side)
    return Backend(
        name="node",
        family=family,
        title=path.name,
        settings_type=NodeSettings,
        consistencies=frozenset(),
        # "A workload for a linearizable key-value store" (doc/workloads.md, "Lin-kv")
        promises=lambda settings, members: Promises(
            "As Maelstrom's workloads require, reads and writes are linearizable or, for sets, "
            "no element is lost.",
            one_order=True,
            durable=True,
            fresh=True,
            converges=True,
            counters_and_sets=True,
            has_leader=family is Family.LEADER,
            forwards=True,  # or replies temporarily-unavailable (doc/protocol.md, "Errors", 11)
        ),
        system=MaelstromCluster,
        program=str(path.resolve()),
        fixed_members=True,
    )


def _executable_problem(path: Path) -> str:
    """Return why ``path`` is not a binary or a script that can be run, or "" if it is."""
    if not path.exists():
        return "program not found"
    if path.is_dir():
        return "this is a folder, expected a program"
    if not os.access(path, os.X_OK):
        return f"the file is not executable; run: chmod +x {path}"
    with path.open("rb") as file:
        head = file.read(FIRST_LINE_MAX)
    if head.startswith(ELF):
        return ""
    if not head.startswith(SCRIPT):
        return "the first line must name an interpreter, such as #!/usr/bin/env python3"
    line, _, _ = head.partition(b"\n")
    if line.endswith(b"\r"):
        return "the first line has a Windows line ending (CRLF); convert the file to LF"
    interpreter = line.removeprefix(SCRIPT).decode(errors="replace").split()
    if not interpreter or not Path(interpreter[0]).exists():
        shown = " ".join(interpreter) or "(empty)"
        return f"the interpreter in the first line does not exist: {shown}"
    return ""

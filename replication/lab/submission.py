"""A student's protocol in a process of its own, for one seed or one script.

The process has CPU time and memory limits and may access neither files nor other processes. It only
reports what happened. The verdict is computed in another process, out of the submission's reach.
"""

import io
import linecache
import os
import resource
import signal
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from copy import copy
from importlib.abc import InspectLoader
from importlib.machinery import ModuleSpec
from multiprocessing.connection import Connection
from pathlib import PurePath
from random import Random
from types import CodeType, FrameType, ModuleType
from typing import Any, NoReturn

import msgspec
from google.protobuf.wrappers_pb2 import BytesValue

from replication import protocol as seam
from replication.errors import OperationError
from replication.history import History
from replication.host.parent_watch import die_with_launcher
from replication.plan.hardware import DiskSettings
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import MILLISECOND_NS
from replication.replica import ReplicaCore, Value
from replication.simulation.disk import Disk
from replication.simulation.execute import simulate
from replication.simulation.isolation import Apart, apart, line_of_name
from replication.simulation.loop import no_step_for_ever
from replication.v1 import storage_pb2
from replication.wording.error_location import line_of

PRINTED_MAX = 200_000  # characters
CPU_S = 5  # a seed takes about 1 s
OUT_OF_TIME = (
    f"the run used more than {CPU_S} s of processor time, and a typical solution needs 1 s: "
    "send fewer messages or do less work per step"
)
# A script's clock starts above 0, so that a timestamp lost in a restart (0) lies in the past.
BEGUN_MS = 1_000
MEMORY_BYTES = 1 << 30
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT
_READABLE = (".py", ".pyc", ".so", "entry_points.txt", "METADATA")  # to import and find backends
_FORBIDDEN = ("os.", "subprocess.", "socket.", "shutil.", "ctypes.", "signal.")
_HARMLESS = ("os.listdir", "os.scandir")  # an import does these


class Source(msgspec.Struct, frozen=True):
    """A student's file, as the grader has read it."""

    name: str
    text: str

    @property
    def module(self) -> str:
        """The module name under which the file is imported."""
        return PurePath(self.name).stem


class Ran(msgspec.Struct, frozen=True):
    """The result of one seed; ``error`` says why there is no history."""

    history: History | None = None
    error: str = ""
    shared: str = ""  # error about state that replicas could share only within one process
    printed: str = ""


class Printed(io.TextIOBase):
    """Buffer for the submission's output; keeps only the tail of a long output."""

    def __init__(self) -> None:
        self._kept = ""

    def write(self, text: str) -> int:
        self._kept += text
        if len(self._kept) > 2 * PRINTED_MAX:
            self._kept = self._kept[-PRINTED_MAX:]
        return len(text)

    def take(self) -> str:
        """Return the buffered output and clear the buffer."""
        output, self._kept = self._kept[-PRINTED_MAX:], ""
        return output


PRINTED = Printed()


class Refused(msgspec.Struct, frozen=True):
    """An error response, identified by its class name: "NotLeader"."""

    error: str


Command = Sequence[Any]  # a method of ``Hosted``, and its arguments
Answer = bytes | Refused | None  # the value read; b"" for a write, None for a key without a value


class Did(msgspec.Struct, frozen=True):
    """The output and state of one replica after one step of a script."""

    sent: list[tuple[str, bytes]] = []  # (to, message)
    answered: dict[int, Answer] = {}  # by request
    values: dict[str, Value | list[Value]] = {}
    role: str = ""
    error: str = ""
    printed: str = ""
    stories: "list[list[Did]]" = []  # of ``Hosted.run_sequences``: outputs by sequence and step


def run_seed(
    connection: Connection, source: Source, family: str, tables: Mapping[str, Any], seed: int
) -> None:
    """Simulate the scenario in ``tables`` with the student's backend, and send a ``Ran``."""

    def run() -> None:
        module = load(source)
        plan = make_plan(read_scenario(tables, source.module, source.name), seed)
        history = simulate(plan, seam.Family(family)).history
        ran = Ran(history, "", _shared(source, module.backend), PRINTED.take())
        connection.send_bytes(msgspec.msgpack.encode(ran))

    def fail(words: str) -> None:
        ran = Ran(error=words, printed=PRINTED.take())
        connection.send_bytes(msgspec.msgpack.encode(ran))

    limited(run, fail)


def play(connection: Connection, source: Source, members: Sequence[str]) -> None:
    """Host the first of ``members`` and send a ``Did`` for each step of a ``ScriptedNode``."""

    def run() -> None:
        hosted = Hosted(load(source).backend, tuple(members))
        with no_step_for_ever():
            while True:
                step, *arguments = msgspec.msgpack.decode(connection.recv_bytes())
                output = getattr(hosted, step)(*arguments)
                connection.send_bytes(msgspec.msgpack.encode(output))

    def fail(words: str) -> None:
        connection.send_bytes(msgspec.msgpack.encode(Did(error=words, printed=PRINTED.take())))

    limited(run, fail)


def load(source: Source) -> ModuleType:
    """Import the student's file from its text."""
    lines = source.text.splitlines(keepends=True)
    linecache.cache[source.name] = (len(source.text), None, lines, source.name)
    module = sys.modules[source.module] = ModuleType(source.module)
    module.__spec__ = ModuleSpec(source.module, _Text(source))
    exec(_Text(source).get_code(source.module), module.__dict__)
    if isinstance(getattr(module, "backend", None), seam.Backend):
        module.backend = apart(module.backend, f"{source.module}:backend")  # type: ignore[attr-defined]
    return module


class _Text(InspectLoader):
    """Loader that imports the submission from its in-memory text, once for each replica."""

    def __init__(self, source: Source) -> None:
        self._source = source

    def get_source(self, fullname: str) -> str:
        return self._source.text

    def get_code(self, fullname: str) -> CodeType:
        return compile(self._source.text, self._source.name, "exec")


def _shared(source: Source, backend: seam.Backend) -> str:
    """Return an error message if the code modified state outside any replica, else ""."""
    if not isinstance(backend.create, Apart) or not (changed := backend.create.changed()):
        return ""
    name = changed[0]
    line = line_of_name(source.text, name)
    where = source.name if line is None else f"{source.name}, line {line}"
    return (
        f"{where}: {name} belongs to no replica. Replicas are separate machines, so each has its "
        "own copy and loses it on restart. Create a replica's state on self, in start()"
    )


def limited(run: Callable[[], None], fail: Callable[[str], None], seconds: int = CPU_S) -> NoReturn:
    """Call ``run`` under all limits, pass any error to ``fail`` as one line, then exit."""
    die_with_launcher()
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the grader decides what Ctrl-C means

    def out_of_time(number: int, frame: FrameType | None) -> NoReturn:
        fail(OUT_OF_TIME)  # report directly: the submission could catch any exception
        os._exit(0)

    signal.signal(signal.SIGXCPU, out_of_time)
    resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds + 5))
    with suppress(OSError, ValueError):  # macOS doesn't limit memory
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))
    null = os.open(os.devnull, os.O_WRONLY)
    os.dup2(null, 1)
    os.dup2(null, 2)
    sys.stdout = sys.stderr = PRINTED
    sys.addaudithook(_refuse)
    try:
        run()
    except EOFError:
        pass  # a script has ended
    except BaseException as error:
        fail(f"{type(error).__name__}: {error}".removesuffix(": ") + line_of(error))
    os._exit(0)


def _refuse(event: str, arguments: tuple[Any, ...]) -> None:
    """Audit hook that rejects operations a protocol does not need. Hooks cannot be removed."""
    if event == "open":
        path, _, flags = arguments
        allowed = str(path).endswith(_READABLE) and not flags & _WRITING
        event = f"open {path}"
    else:
        allowed = event in _HARMLESS or not event.startswith(_FORBIDDEN)
    if not allowed:
        raise PermissionError(f"a protocol may not do this ({event}); use self.disk and self.send")


class Hosted:
    """One replica with its disk, driven step by step by a script."""

    def __init__(self, backend: seam.Backend, members: tuple[str, ...]) -> None:
        self._backend, self._members = backend, members

    def begin(self) -> Did:
        """Reset all state, including the disk, and start the replica."""
        self._disk = Disk(DiskSettings(), Random(0))
        self._contexts: dict[int, bytes] = {}  # causal context of each response, by request
        self.ms = BEGUN_MS
        self._lives = 0
        return self.start()

    def start(self) -> Did:
        """Start or restart the replica; only the disk survives a restart."""
        self._lives += 1
        membership = seam.Membership(self._members[0], self._members)
        settings = self._backend.settings_type()
        assert self._backend.create is not None, "a submitted backend has a core factory"
        core = self._backend.create(membership, settings, Random(self._lives))
        assert isinstance(core, ReplicaCore), "a submission ends with: backend = make(...)"
        self.core = core
        return self._did(self.core.start(self._now(), self._disk))

    def run_sequences(
        self, before: Sequence[Command], sequences: Sequence[Sequence[Command]]
    ) -> Did:
        """Run each sequence of steps from a fresh state, after replaying the steps ``before``."""
        outputs = []
        for steps in sequences:
            self.begin()
            for step, *arguments in before:
                getattr(self, step)(*arguments)
            outputs.append([getattr(self, step)(*arguments) for step, *arguments in steps])
        return Did(stories=outputs)

    def receive(self, sender: str, message: bytes) -> Did:
        """Deliver a peer's message."""
        return self._did(self.core.receive(self._now(), sender, BytesValue(value=message)))

    def submit(self, number: int, key: str, value: bytes | None, after: int) -> Did:
        """Submit a write with the context of response ``after``, or a read if ``value`` is None."""
        body: seam.RequestBody = storage_pb2.GetRequest(key=key)
        if value is not None:
            write_id = storage_pb2.WriteId(client_id="c1", sequence=number)
            context = self._contexts.get(after, b"")
            body = storage_pb2.PutRequest(key=key, value=value, write_id=write_id, context=context)
        deadline_ns = (self.ms + 10_000) * MILLISECOND_NS
        return self._did(self.core.submit(self._now(), number, seam.Request(body, deadline_ns)))

    def wait(self, ms: int) -> Did:
        """Advance the clock by ``ms``, firing timers as they become due."""
        effects: list[seam.Effect] = []
        until_ms = self.ms + ms
        while (at_ns := self.core.wake_at()) is not None and at_ns <= until_ms * MILLISECOND_NS:
            self.ms = max(self.ms, -(-at_ns // MILLISECOND_NS))
            effects += self.core.wake(self._now())
        self.ms = max(self.ms, until_ms)
        return self._did(effects)

    def _now(self) -> seam.Instant:
        self.ms += 1
        return seam.Instant(self.ms * MILLISECOND_NS, self.ms * MILLISECOND_NS)

    def _did(self, effects: list[seam.Effect]) -> Did:
        output = Did(printed=PRINTED.take())
        for effect in effects:
            match effect:
                case seam.Persist():
                    self._disk.begin_sync([effect])
                    self._disk.end_sync()
                case seam.Send():
                    assert isinstance(effect.message, BytesValue), "a Replica sends only BytesValue"
                    output.sent.append((effect.to, effect.message.value))
                case seam.Reply():
                    output.answered[effect.request_id] = _answer(effect.result)
                    self._contexts[effect.request_id] = getattr(effect.result, "context", b"")
        replica = self.core.replica
        # Copy the values: the result is sent only after the whole sequence has run.
        return msgspec.structs.replace(output, values=copy(replica.values), role=replica.role)


def _answer(result: seam.Response | OperationError) -> Answer:
    if isinstance(result, OperationError):
        return Refused(type(result).__name__)
    if isinstance(result, storage_pb2.GetResponse):
        return result.versions[0].value if result.versions else None
    return b""

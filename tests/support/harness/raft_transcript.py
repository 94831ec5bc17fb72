"""Records the messages and effects of a ``Cluster``, for comparison with a golden file."""

from pathlib import Path

from leader.v1 import raft_pb2
from replication.errors import OperationError
from replication.protocol import Effect, NodeId, Observe, Persist, Put, Reply, Send
from replication.v1 import control_pb2, event_pb2, storage_pb2
from tests.support.harness.raft_cluster import MS, SECOND, Cluster, Envelope, Rule

FOLDER = Path(__file__).resolve().parents[2] / "leader/raft/transcripts"

# These events repeat what the following messages show.
SILENT_EVENTS = frozenset(("vote_cast",))


class Transcript(Cluster):
    """A cluster that records every delivery and its effects."""

    lines: list[str]

    def begin_section(self, text: str) -> None:
        """Begin a section of the transcript."""
        self.lines += ["", f"# {text}"]

    def receive(
        self, node: NodeId, sender: NodeId, message: raft_pb2.RaftMessage, flush: bool = True
    ) -> None:
        self._record_line(f"{sender} -> {node}  {describe_message(message)}")
        super().receive(node, sender, message, flush)

    def deliver_all(self, lost: set[NodeId] | None = None, is_lost: Rule = lambda _: False) -> None:
        """Deliver until nothing is in flight, except for ``lost`` nodes and what ``is_lost``."""
        unreachable = lost or set()

        def drop(envelope: Envelope) -> bool:
            if unreachable.isdisjoint((envelope.sender, envelope.to)) and not is_lost(envelope):
                return False
            self._record_line(
                f"{envelope.sender} -x {envelope.to}  {describe_message(envelope.message)}"
            )
            return True

        self.settle(drop)

    def _record_line(self, text: str) -> None:
        if not hasattr(self, "lines"):
            self.lines = []
        self.lines.append(f"{(self.now_ns - SECOND) // MS:6} ms  {text}")

    def _perform(self, node: NodeId, effects: list[Effect]) -> None:
        for effect in effects:
            text = describe_effect(effect)
            if text:
                self._record_line(f"    {node}  {text}")
        super()._perform(node, effects)


def compare_with_recording(name: str, transcript: Transcript, rerecord: bool) -> None:
    """Compare the transcript with its golden file; with ``rerecord``, overwrite the file first."""
    text = "\n".join(transcript.lines).strip() + "\n"
    path = FOLDER / f"{name}.txt"
    if rerecord:
        FOLDER.mkdir(exist_ok=True)
        path.write_text(text)
    assert path.exists(), f"{path.name} was never recorded: pytest --rerecord"
    assert text == path.read_text(), "review the difference, then run: pytest --rerecord"


def describe_message(message: raft_pb2.RaftMessage) -> str:
    """Return a message in one line: its term and what it is about."""
    kind = message.WhichOneof("kind") or "nothing"
    body = getattr(message, kind)
    text = f"t{message.term} {kind}"
    if isinstance(body, raft_pb2.AppendEntries):
        entries = " ".join(describe_entry(data) for data in body.entries) or "heartbeat"
        before = f"after {body.prev_log_index}/t{body.prev_log_term}"
        return f"{text} {before} [{entries}] commit {body.commit_index} round {body.round}"
    if isinstance(body, raft_pb2.AppendEntriesResult):
        if body.success:
            return f"{text} ok up to {body.match_index} round {body.round}"
        return f"{text} no, at most {body.hint_index}/t{body.hint_term} round {body.round}"
    if isinstance(body, raft_pb2.RequestVote):
        pre = "pre-vote " if body.pre_vote else ""
        why = ", asked by the leader" if body.transfer else ""
        last = f"log ends {body.last_log_index}/t{body.last_log_term}"
        return f"{text} {pre}for t{body.campaign_term}, {last}{why}"
    if isinstance(body, raft_pb2.RequestVoteResult):
        pre = "pre-vote " if body.pre_vote else ""
        return f"{text} {pre}for t{body.campaign_term}: {'yes' if body.granted else 'no'}"
    if isinstance(body, raft_pb2.InstallSnapshot):
        what = "chunk" if body.HasField("data") else "asks: how many of"
        count = f"{body.position}/{body.snapshot.chunks}"
        return f"{text} at {body.snapshot.index}/t{body.snapshot.term} {what} {count}"
    if isinstance(body, raft_pb2.InstallSnapshotResult):
        return f"{text} at {body.index}: has {body.received}"
    if isinstance(body, raft_pb2.ReadIndexResult):
        return f"{text} {body.index}"
    return text


def describe_entry(data: bytes) -> str:
    """Return a short description of an entry."""
    entry = raft_pb2.Entry.FromString(data)
    kind = entry.WhichOneof("command")
    if kind is None:
        return f"no-op/t{entry.term}"
    if kind == "configuration":
        return f"{describe_configuration(entry.configuration)}/t{entry.term}"
    return f"{kind} {getattr(entry, kind).key}/t{entry.term}"


def describe_configuration(
    configuration: raft_pb2.Configuration | event_pb2.ConfigurationChanged,
) -> str:
    joint = f" with {','.join(configuration.outgoing)}" if configuration.outgoing else ""
    learners = f" learners {','.join(configuration.learners)}" if configuration.learners else ""
    return f"voters {','.join(configuration.voters)}{joint}{learners}"


def describe_effect(effect: Effect) -> str:
    """Describe a disk write, a reply or an event; messages are recorded on delivery instead."""
    match effect:
        case Persist(writes):
            parts = []
            for write in writes:
                what = "puts" if isinstance(write, Put) else "erases"
                key = write.key if isinstance(write, Put) else write.start
                parts.append(f"{what} {write.space}:{describe_key(key)}")
            return "disk: " + ", ".join(parts)
        case Reply(request_id, result):
            return f"answers request {request_id}: {describe_result(result)}"
        case Observe(event):
            kind = event.WhichOneof("kind") or ""
            if kind in SILENT_EVENTS:
                return ""
            if kind == "configuration_changed":
                changed = event.configuration_changed
                state = "committed" if changed.committed else "in force"
                return f"emits {state}: {describe_configuration(changed)}"
            fields = str(getattr(event, kind)).replace("\n", " ").strip()
            return f"emits {kind}: {fields}"
        case Send():
            return ""
    return ""


def describe_key(key: bytes) -> str:
    """Return a key as text, or as the numbers that it holds."""
    if key[:1].isalpha():
        return key.decode()
    return (
        "/".join(str(int.from_bytes(part, "big")) for part in (key[:8], key[8:]) if part) or "all"
    )


def describe_result(result: object) -> str:
    if isinstance(result, OperationError):
        return f"{result.reason} {result.message}"
    if isinstance(result, control_pb2.CommandResponse):
        return result.words
    if isinstance(result, storage_pb2.GetResponse):
        values = ", ".join(version.value.decode() for version in result.versions)
        return f"read {values or 'nothing'} at {result.served.log_index}"
    served = getattr(result, "served", None)
    assert isinstance(served, storage_pb2.Served)
    return f"ok at {served.log_index}"

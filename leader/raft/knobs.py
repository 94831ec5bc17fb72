"""The internal thresholds and step sizes of Raft."""

from dataclasses import dataclass

from replication.node.flow_control import INITIAL_MESSAGE_BYTES
from replication.node.knobs import knob


@dataclass(frozen=True, slots=True)
class RaftKnobs:
    """The part of ``RaftSettings`` that only the fuzzer, the tests and the planner change."""

    # Between two steps of a compaction, to leave time for other work.
    compaction_gap_ns: int = knob(5_000_000)
    entries_dropped_per_step: int = knob(512)
    # A step writes one chunk, or up to this many if the snapshot is late or a follower waits.
    chunks_per_step_max: int = knob(8)
    chunks_freed_per_step: int = knob(16)
    # Unlike keys, sessions have to be encoded.
    sessions_per_chunk_max: int = knob(128)
    # A smaller state is written in about one step, so the nodes may as well do that together.
    staggered_bytes_min: int = knob(64 * 1024)
    # Deletes that free less than this cause no snapshot.
    freed_bytes_min: int = knob(256 * 1024)
    # The first message of a transfer. The smallest message and window are in proportion.
    initial_message_bytes: int = knob(INITIAL_MESSAGE_BYTES, least=8)
    # The most chunks in flight until the bandwidth of the link is measured.
    initial_chunks_inflight: int = knob(4)
    # A transfer keeps its snapshot and its log until the follower has been silent for this many
    # times ``election_timeout_max``.
    transfer_silence_timeouts: int = knob(20)
    # If set, no election timeout is random. Each is at its maximum, less this much for every
    # candidate before it.
    election_stagger_ns: int = knob(0, least=0)

"""The internal thresholds and step sizes of Raft."""

from dataclasses import dataclass

from replication.node.knobs import knob


@dataclass(frozen=True, slots=True)
class RaftKnobs:
    """The part of ``RaftSettings`` that only the fuzzer and tests change."""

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

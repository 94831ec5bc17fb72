"""The internal thresholds and step sizes of primary-backup."""

from dataclasses import dataclass

from replication.node.flow_control import INITIAL_MESSAGE_BYTES
from replication.node.knobs import knob


@dataclass(frozen=True, slots=True)
class PrimaryBackupKnobs:
    """The part of ``PrimaryBackupSettings`` that only the fuzzer and tests change."""

    # Messages with records, per standby.
    inflight_messages_max: int = knob(16)
    # The first message of a transfer. The smallest message and window are in proportion.
    initial_message_bytes: int = knob(INITIAL_MESSAGE_BYTES, least=8)
    # The most chunks in flight until the bandwidth of the link is measured.
    initial_chunks_inflight: int = knob(4)
    # A log of this size is always kept for a standby that is catching up.
    retention_bytes: int = knob(16 * 1024 * 1024)
    # Nothing is kept once that standby has been silent for this many times ``detection_timeout``.
    transfer_silence_timeouts: int = knob(30)
    # One step trims at most this many more than usual, so that it does not stall the node.
    trim_extra_records: int = knob(5_000)

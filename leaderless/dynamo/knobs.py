"""The internal thresholds and step sizes of Dynamo."""

from dataclasses import dataclass

from replication.node.knobs import knob


@dataclass(frozen=True, slots=True)
class DynamoKnobs:
    """The part of ``DynamoSettings`` that only the fuzzer and tests change."""

    # A decoded key takes about 2 KiB more than its bytes; 20,000 of them are 40 MiB.
    decoded_keys_max: int = knob(20_000)
    # In a larger store, a new key is cached only at its next use. Otherwise a bulk load would evict
    # the keys that are in use, and the garbage collector would scan each of its keys twice.
    small_store_keys_max: int = knob(4_096, least=0)
    # Freeing all decoded keys at once would stall requests.
    evicted_keys_per_step: int = knob(256)
    # Replicas are compared many times a second, and in a small store most keys are unchanged.
    contents_cache_keys: int = knob(12_000)

    # The size of a transfer's messages until it has measured the link. New writes wait behind the
    # first three, and must not time out on a slow link.
    initial_message_bytes: int = knob(8 * 1024, least=8)

    # This bounds the step in which buffered changes are hashed.
    merkle_buffered_keys_max: int = knob(1024)
    # A larger difference between two replicas is unlikely to consist of writes in flight.
    bulk_bytes: int = knob(256 * 1024, least=0)
    # Smaller versions are sent even if the peer probably has later ones, to save an exchange.
    small_versions_bytes: int = knob(512, least=0)
    # A message of anti-entropy is full when it reaches either limit.
    repair_message_bytes: int = knob(64 * 1024)
    repair_message_parts: int = knob(512)
    repair_messages_per_step: int = knob(4)
    # Per peer; further replies are dropped.
    repair_replies_max: int = knob(4096)

    transfer_chunk_bytes: int = knob(64 * 1024)
    # This bounds what both nodes hash for one request of a partition transfer.
    transfer_known_keys_max: int = knob(512)
    # A larger store is listed one partition at a time.
    transfer_listed_keys_max: int = knob(4096, least=0)

    cleanup_checks_max: int = knob(256)  # keys at a time
    # All former owners clean up at the same time, so each handles only so many keys in an interval.
    cleanup_keys_per_interval: int = knob(256)
    # Queued keys that one step looks at, including those that stay.
    cleanup_keys_per_step: int = knob(1024)

    # A larger replay has a window of pages in flight, instead of one.
    long_replay_bytes: int = knob(64 * 1024, least=0)
    hints_per_page: int = knob(128)
    # The most hints that one step redirects, expires or takes from the buffer.
    hints_per_step: int = knob(256)

    purge_votes_max: int = knob(64)  # keys at a time
    # Further tombstones that are due wait for the next step.
    purge_keys_per_step: int = knob(256)

"""Migrates the lines of an earlier release's history to today's records, when they are read.

Some properties were stored only as English text. The phrases here are those of the stored files, so
they never change with today's wording.
"""

import re
from typing import Any

import msgspec

from replication.errors import TIMEOUT
from replication.history import Operation
from replication.promises import Election, Promises

_LEADER_HINT = re.compile(r"; try (\S+)")
_UNSYNCED_LOSSES = ("A power loss discards acknowledged writes", "A killed node can lose")


def migrate_operation(operation: Operation) -> None:
    """Set the details of an operation's error from its message, if they were not stored."""
    message = operation.message or ""
    match operation.error:
        case "Indefinite" if operation.error_code is None and "in time" in message:
            operation.error_code = TIMEOUT
        case "NotLeader" if operation.leader_hint is None:
            hint = _LEADER_HINT.search(message)
            operation.leader_hint = hint[1] if hint else None
        case "NothingRead" if message:
            operation.message = message.removesuffix("; nothing was sent")


def migrate_fault(record: dict[str, Any]) -> None:
    """Add the properties that the JSON object of a ``FaultRecord`` lacks."""
    record.setdefault("power_loss", "cut the power of" in str(record.get("words")))
    problem = str(record.get("problem"))
    record.setdefault("untriggered", problem.startswith("its event did not happen"))


def migrate_header(record: dict[str, Any]) -> None:
    """Add the guarantees that a header lacks. That of format 1 has only the settings."""
    has_flag = isinstance(own := record.get("promises"), dict) and "last_write_wins" in own
    if record.get("format") == 1:
        record["promises"] = msgspec.to_builtins(_promises_of_format_1(record))
    promises, settings = record.get("promises"), record.get("settings")
    if not has_flag and isinstance(promises, dict) and isinstance(settings, dict):
        has_timestamps = settings.get("versions") in ("lww", "hlc") and not promises.get(
            "one_order"
        )
        promises["last_write_wins"] = has_timestamps or record.get("backend") == "cassandra"
    if isinstance(promises, dict) and isinstance(settings, dict):
        promises.setdefault("ordered_cas", _orders_cas(record.get("backend"), settings, promises))
    election = promises.get("election") if isinstance(promises, dict) else None
    if isinstance(election, dict) and isinstance(settings, dict) and "split_at" in settings:
        first_keys = {"", *(key.strip() for key in str(settings["split_at"]).split(","))}
        election.setdefault("first_keys", sorted(first_keys))


def _orders_cas(backend: object, settings: dict[str, Any], promises: dict[str, Any]) -> bool:
    """Return whether a store ran Paxos for compare-and-sets, whose state no fault could lose."""
    sentence = str(promises.get("sentence"))
    if any(phrase in sentence for phrase in _UNSYNCED_LOSSES):
        return False
    return backend == "cassandra" or settings.get("ring_changes") == "joint"


def _promises_of_format_1(record: dict[str, Any]) -> Promises:
    settings: dict[str, Any] = record["settings"]
    # Format 1 does not record retries after an unknown outcome. Without sessions, any write may
    # have been applied twice.
    durable = record.pop("lossless", True) and settings.get("sessions", True)
    if record.pop("single_register"):
        return Promises(
            record.pop("promise"),
            one_order=True,
            durable=durable,
            fresh=settings.get("default_read") != "local",
            converges=True,
            idempotent=True,
            has_leader=True,
            election=_election_of_format_1(settings),
        )
    n, r, w = (settings.get(name, 0) for name in "nrw")
    sloppy = settings.get("quorum") == "sloppy"
    counted = settings["pr"] + settings["pw"] if sloppy else r + w
    shows_all = settings.get("resolve", "siblings") in ("siblings", "union")
    siblings = shows_all and settings.get("versions") in ("dvv", "version_vector")
    eager = settings.get("ring_changes") == "eager"
    return Promises(
        record.pop("promise"),
        keeps_siblings=siblings,
        supersedes=settings.get("versions") == "dvv",
        durable=durable,
        fresh=durable and siblings and counted > n and not eager,
        converges=settings.get("anti_entropy_ns", 0) > 0,
        idempotent=True,
        counters_and_sets=settings.get("versions") == "dvv",
        n=n,
        r=r,
        w=w,
        gossip_round_ns=settings.get("probe_ns", 0),
    )


def _election_of_format_1(settings: dict[str, Any]) -> Election | None:
    low_ns = settings.get("election_timeout_min_ns") or settings.get("detection_timeout_ns")
    if low_ns is None:
        return None
    resigns_after_ns = low_ns if settings.get("check_quorum") else None
    if settings.get("fencing"):
        resigns_after_ns = settings["lease_ns"]
    priority = settings.get("priority", "").split(",")
    return Election(
        heartbeat_ns=settings["heartbeat_ns"],
        timeout_min_ns=low_ns,
        timeout_max_ns=settings.get("election_timeout_max_ns", low_ns),
        rounds={None: 0, False: 1, True: 2}[settings.get("pre_vote")],
        resigns_after_ns=resigns_after_ns,
        priority=tuple(name.strip() for name in priority if name.strip()),
    )

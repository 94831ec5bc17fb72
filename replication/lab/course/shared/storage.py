"""Invariants of a replica's last-write-wins storage."""

from collections import defaultdict

from replication.lab.events import Violation, describe, is_older


def stored_value_never_gets_older(run, lab):
    """Last-write-wins: which of two values does a replica keep, and is it on disk?"""
    before = defaultdict(dict)
    for event in run.events:
        if event.values is not before[event.node] and not event.crash:
            for key, (value, *_) in before[event.node].items():
                if is_older(event.stored(key), value):
                    raise Violation(
                        event,
                        f"{event.node} stored {describe(value)} for {key}, and now stores "
                        f"{describe(event.stored(key))}"
                        + (" after a restart" if event.kind == "start" else ", which is older"),
                    )
            before[event.node] = event.values


def reply_reports_stored_value(run, lab):
    """Have carries the sender's current value of the key that was asked for."""
    for event in run.events:
        for _, have in event.sent_of(lab.Have) if isinstance(event.message, lab.Ask) else ():
            if is_older(have.value, stored := event.stored(event.message.key)):
                raise Violation(
                    event,
                    f"{event.node} stores {describe(stored)}, but reported {describe(have.value)}",
                )


def read_returns_value_of_its_key(run, lab):
    """Which request does a reply belong to? `request.id` is unique across restarts."""
    keys = {}  # of each write
    for event in run.events:
        if event.request is not None:
            keys[event.request.value] = event.request.key
        for read in event.answered:
            for value in (value for value in read.returned if keys[value] != read.key):
                raise Violation(
                    event,
                    f"A read of {read.key} returned {describe(value)}, a write to {keys[value]}",
                )


def refused_write_is_not_sent(run, lab):
    """self.refuse means that the request had no effect and never will. Leave it unanswered."""
    sent = set()
    for event in run.events:
        sent.update(store.value for _, store in event.sent_of(lab.Store))
        for write in (each for each in event.refused if each.value in sent):
            raise Violation(
                event, f"{event.node} sent {describe(write.value)} to its peers, and refused it"
            )


def acknowledgement_means_stored(run, lab):
    """Stored means that the value, or a newer one, is on the sender's disk."""
    for event in run.events:
        store = event.message
        if (
            isinstance(store, lab.Store)
            and event.sent_of(lab.Stored)
            and getattr(store, "home", event.node) == event.node
            and is_older(event.kept(store.key), store.value)
        ):
            raise Violation(
                event,
                f"{event.node} acknowledged {describe(store.value)}, but stores "
                f"{describe(event.kept(store.key))}",
            )

"""Invariants of a replica's last-write-wins storage. Later labs use them too."""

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

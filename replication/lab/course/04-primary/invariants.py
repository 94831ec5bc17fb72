"""Invariants of fencing, leases and acknowledgements, inferred from the messages alone."""

from collections import defaultdict

from replication.lab.events import Violation, describe, join_names
from replication.replica import MS


def epoch_never_decreases(run, lab):
    """Is the epoch on disk? Is every message from an earlier epoch ignored?"""
    epochs = defaultdict(int)
    for event in run.events:
        for _, message in event.sent:
            if isinstance(message, lab.TakeOver | lab.Follow | lab.Copy | lab.Copied):
                if message.epoch < epochs[event.node]:
                    raise Violation(
                        event,
                        f"{event.node} was in epoch {epochs[event.node]} and then sent "
                        f"{type(message).__name__} for epoch {message.epoch}",
                    )
                epochs[event.node] = message.epoch


def primary_has_majority_of_its_epoch(run, lab):
    """A Follow counts only in its own epoch. Does each epoch start with an empty set?"""
    followers = defaultdict(set)  # by candidate and epoch
    for event in run.events:
        if isinstance(event.message, lab.Follow):
            followers[event.node, event.message.epoch].add(event.sender)
        for _, copy in event.sent_of(lab.Copy):
            voters = {event.node, *followers[event.node, copy.epoch]}
            if len(voters) < run.majority:
                raise Violation(
                    event,
                    f"{event.node} acts as the primary of epoch {copy.epoch}, in which only "
                    f"{join_names(voters)} followed it",
                )


def backup_honours_lease(run, lab):
    """Every Copy that a backup acknowledges renews the lease, and a restart does not end it. Which
    clock measures it?
    """
    granted = {}  # backup -> its latest acknowledgement: the primary, and the time
    for event in run.events:
        primary, at_ns = granted.get(event.node, ("", -lab.LEASE))
        followed = [to for to, _ in event.sent_of(lab.Follow)]
        for to in [*followed, event.node] if event.role == "leader" else followed:
            if to != primary and event.at_ns < at_ns + lab.LEASE:
                raise Violation(
                    event,
                    f"{event.node} granted {primary} a lease {(event.at_ns - at_ns) // MS} ms ago, "
                    f"and {'is primary' if to == event.node else f'follows {to}'}. {primary} may "
                    "still serve reads",
                )
        for to, _ in event.sent_of(lab.Copied):
            granted[event.node] = to, event.at_ns


def acknowledged_state_is_kept(run, lab):
    """Is the state on disk before Copied is sent? Can a delayed Copy replace a newer state?"""
    versions = defaultdict(lambda: (0, 0))
    for event in run.events:
        for _, message in event.sent:
            if isinstance(message, lab.Copied):
                versions[event.node] = max(versions[event.node], (message.epoch, message.number))
            elif isinstance(message, lab.Follow) and message.state.version < versions[event.node]:
                epoch, number = versions[event.node]
                raise Violation(
                    event,
                    f"{event.node} had acknowledged write {number} of epoch {epoch}, and now "
                    f"reports write {message.state.number} of epoch {message.state.epoch} as its "
                    "last",
                )


def read_needs_leases_of_majority(run, lab):
    """Which backups have granted a lease that has not expired? It starts when the Copy is sent.
    Compare with self.now_ns when the read is served: a timer may be late, and the wall clock wrong.
    """
    granted = defaultdict(dict)  # primary -> backup -> when the backup sent its latest Copied
    for event in run.events:
        leases = granted[event.node]
        if isinstance(event.message, lab.Copied):
            leases[event.sender] = max(event.cause.at_ns, leases.get(event.sender, 0))
        for read in (operation for operation in event.answered if operation.value is None):
            began_ns = run.events[read.index].at_ns
            valid = [backup for backup, at_ns in leases.items() if began_ns < at_ns + lab.LEASE]
            if len(valid) + 1 < run.majority:
                raise Violation(
                    event,
                    f"{event.node} served a read with an unexpired lease from {join_names(valid)}. "
                    "That is no majority, so another primary may exist",
                )


def exposed_write_is_on_majority(run, lab):
    """Which write does the response expose, and which backups have confirmed it in this epoch?"""
    copies = defaultdict(dict)  # epoch -> number -> the values of that state
    confirmed = defaultdict(dict)  # epoch -> backup -> number, as the primary knows it
    epochs, accepted = {}, {}  # node -> its epoch as primary; write -> (epoch, index)
    safe = set()

    def holders(key, value, epoch):
        """Return the replicas that confirmed the write, or a later one of the same primary."""
        numbers = [
            number
            for number, values in copies[epoch].items()
            if key in values
            and (values[key] == value or (epoch, 0) <= accepted[value] < accepted[values[key]])
        ]
        first = min(numbers, default=float("inf"))
        return [backup for backup, number in confirmed[epoch].items() if number >= first]

    for event in run.events:
        for _, copy in event.sent_of(lab.Copy):
            epochs[event.node] = copy.epoch
            copies[copy.epoch][copy.state.number] = copy.state.values
        epoch = epochs.get(event.node, 0)
        if event.request is not None and event.request.value is not None:
            accepted[event.request.value] = epoch, event.index
        if isinstance(copied := event.message, lab.Copied):
            known = confirmed[copied.epoch]
            known[event.sender] = max(copied.number, known.get(event.sender, 0))
        for operation in event.answered:
            for value in [operation.value] if operation.value else operation.returned:
                if value not in safe and not any(
                    len(holders(operation.key, value, any_epoch)) + 1 >= run.majority
                    for any_epoch in [*copies]
                ):
                    stored_on = [event.node, *holders(operation.key, value, epoch)]
                    raise Violation(
                        event,
                        f"{event.node} {'acknowledged' if operation.value else 'let a client read'}"
                        f" {describe(value)} in epoch {epoch}, but only {join_names(stored_on)} "
                        "had confirmed it in that epoch: a failover can lose it",
                    )
                safe.add(value)


def backup_confirms_only_what_it_received(run, lab):
    """Numbers restart in each epoch. Which state does a backup keep, and which does it confirm?"""
    received = defaultdict(int)  # the highest number, by backup and epoch
    for event in run.events:
        if isinstance(copy := event.message, lab.Copy):
            slot = event.node, copy.epoch
            received[slot] = max(received[slot], copy.state.number)
        for _, copied in event.sent_of(lab.Copied):
            if copied.number > received[event.node, copied.epoch]:
                raise Violation(
                    event,
                    f"{event.node} confirmed write {copied.number} of epoch {copied.epoch}, which "
                    "it has never received",
                )


def later_primary_has_exposed_writes(run, lab):
    """Does a new primary adopt the newest state of a majority, by epoch and then by number?"""
    versions = {None: (0, 0)}  # write -> the version of the first state that has it
    exposed = {}  # key -> its newest write that a client has seen, and the epoch of that
    epochs = {}
    for event in run.events:
        for _, copy in event.sent_of(lab.Copy)[:1]:
            epochs[event.node], values = copy.epoch, copy.state.values
            for value in values.values():
                versions.setdefault(value, (copy.epoch, copy.state.number))
            for key, (value, epoch) in exposed.items():
                if epoch <= copy.epoch and versions[values.get(key)] < versions[value]:
                    raise Violation(
                        event,
                        f"A client had seen {describe(value)}, but the primary {event.node} of "
                        f"epoch {copy.epoch} has {describe(values.get(key))} for {key}",
                    )
        for operation in event.answered:
            value = operation.value or next(iter(operation.returned), None)
            newest, _ = exposed.get(operation.key, (None, 0))
            if versions.get(value, (0, 0)) > versions[newest]:
                exposed[operation.key] = value, max(epochs.values())


def refused_write_is_not_replicated(run, lab):
    """self.refuse means that the request had no effect and never will."""
    refused, sent = set(), set()
    for event in run.events:
        refused |= {write.value for write in event.refused if write.value is not None}
        for _, copy in event.sent_of(lab.Copy)[:1]:
            sent |= {*copy.state.values.values()}
        for value in refused & sent:
            raise Violation(
                event, f"{event.node} refused the write {describe(value)}, and sent it to backups"
            )


def isolated_backup_rejoins(run, lab):
    """A backup that was isolated has moved to a later epoch, so it rejects the primary for good.
    The primary must give way to its TakeOver: it needs no lease once it stops serving.
    """
    last = run.last
    primaries = [node for node, event in last.items() if event.role == "leader"]
    for node, event in last.items() if run.healed and primaries else ():
        asked = [e for e in run.healed if isinstance(e.message, lab.TakeOver) and e.sender == node]
        rejections = [e for e in asked if e.node == primaries[0] and e.role == "leader"]
        if event.role == "candidate" and len(rejections) > 3:
            raise Violation(
                run.healed[-1],
                f"All faults ended, but {node} never became a backup again: the primary "
                f"{primaries[0]} ignored its TakeOver {len(rejections)} times",
            )

"""The safety properties of Raft's figure 3, checked against a model of the logs.

The model is built from the messages alone. A log is the list of its entries' terms, which by the
Log Matching property identifies the entries.
"""

from collections import defaultdict

from replication.lab.events import Violation, describe, join_names, write_id

PERSIST_HINT = (
    "Are entries on disk before they are acknowledged, and restored in start? Is the log "
    "truncated only at a conflicting entry?"
)
COMMIT_HINT = (
    "An entry is committed once a majority has confirmed it, or a later entry, to the leader of "
    "that entry's own term. Which confirmations does the leader count, and are they from this "
    "term? Does a replica that becomes leader again still have its earlier match indexes?"
)
RETRY_HINT = (
    "Apply each committed entry once and in order. A write may be in the log twice, even after its "
    "writer's next write: does the replica remember each writer's highest number?"
)


def _shared_length(log, other):
    pairs = enumerate(zip(log, other, strict=False))
    return next((i for i, (a, b) in pairs if a != b), min(len(log), len(other)))


class _Model:
    def __init__(self, run, lab):
        self.run, self.lab = run, lab
        self.logs = {0: [0]}  # term -> the log of its leader
        self.candidate_logs = {}  # by candidate and term
        self.entries = {}  # by index and term
        self.received = defaultdict(set)  # node -> (index, term) of each entry that it has seen
        self.promised = {node: [0] for node in run.members}  # the log that a node must keep
        self.confirmed = defaultdict(dict)  # term -> follower -> index, as the leader knows it
        self.states = [{}]  # the id of each key's write, after each committed index
        self.writes = {None: None}  # by id
        self.applied_at = {}  # id of a write -> the index at which it took effect
        self.repeated = set()  # ids of the writes that were committed more than once
        self.lowest = dict.fromkeys(run.members, 0)  # bound on the index that a node has applied
        self.checked = {}  # node -> its values when they were last checked
        self.last_append = None  # the same message to several peers is checked once
        self.refused = set()  # ids of the writes of which an attempt was refused
        self.exposed = 0  # the highest index whose effect a client has seen
        self.exposed_before = {}  # by read
        self.logged = defaultdict(set)  # id of a write -> (index, term) of each entry sent for it
        self.committed_terms = [0]  # by index
        self.accepted = defaultdict(set)  # id of a write -> the attempts that were not refused
        self.abandoned = set()  # terms whose leader crashed, perhaps before it stored what it sent

    def step(self, event):
        lab, message = self.lab, event.message
        if isinstance(message, lab.Append):
            self.receive_append(event, message)
        elif isinstance(message, lab.Appended) and message.term not in self.abandoned:
            self.count_confirmation(event, message)
        for _, sent in event.sent:
            match sent:
                case lab.Ask():
                    self.check_candidate(event, sent)
                case lab.Append() if sent is not self.last_append:
                    self.check_append(event, sent)
                case lab.Appended():
                    self.check_confirmation(event, sent)
                case lab.Differs() if isinstance(message, lab.Append):
                    self.check_rejection(event, sent)
                case lab.Vote() if isinstance(message, lab.Ask):
                    self.check_vote(event, message)
        if event.crash:
            self.abandoned |= {append.term for _, append in event.sent_of(lab.Append)}
        self.note_request(event)
        self.check_values(event)
        self.check_responses(event)

    def last_promised(self, node):
        return self.promised[node][-1], len(self.promised[node]) - 1

    def check_candidate(self, event, ask):
        term, index = self.last_promised(event.node)
        if (ask.last_term, ask.last_index) < (term, index):
            raise Violation(
                event,
                f"{event.node} had acknowledged entry {index} of term {term}, but its log now "
                f"ends with entry {ask.last_index} of term {ask.last_term}",
                PERSIST_HINT,
            )
        known = self.logs.get(ask.last_term, [0])  # it may lack entries that were never sent
        log = [*known, *[ask.last_term] * ask.last_index][: ask.last_index + 1]
        self.candidate_logs[event.node, ask.term] = log

    def check_vote(self, event, ask):
        term, index = self.last_promised(event.node)
        if (ask.last_term, ask.last_index) < (term, index):
            raise Violation(
                event,
                f"{event.node} had acknowledged entry {index} of term {term}, and voted for "
                f"{event.sender}, whose log ends with entry {ask.last_index} of term "
                f"{ask.last_term}",
                f"Raft §5.4.1: compare the last terms, then the lengths. {PERSIST_HINT}",
            )

    def check_append(self, event, append):
        node, term, self.last_append = event.node, append.term, append
        if term not in self.logs:
            self.logs[term] = [*self.candidate_logs[node, term]]
        log = self.logs[term]
        log += [term] * (append.previous_index + len(append.entries) + 1 - len(log))
        terms = [append.previous_term, *(entry.term for entry in append.entries)]
        if append.previous_index < 0 or terms != log[append.previous_index :][: len(terms)]:
            raise Violation(
                event,
                f"The entries in the log of the leader {node} have the terms {log[1:]}. It sent "
                f"an Append with previous_index {append.previous_index}, previous_term "
                f"{append.previous_term} and entries of the terms {terms[1:]}",
                "previous_index and previous_term describe the entry just before the ones that are "
                "sent, and a leader only ever appends to its log.",
            )
        for index, entry in enumerate(append.entries, append.previous_index + 1):
            if self.entries.setdefault((index, entry.term), entry) != entry:
                raise Violation(
                    event,
                    f"{node} sent an entry {index} of term {entry.term} that differs from an "
                    "earlier entry with the same index and term",
                    "A leader only ever appends to its log, and followers store entries unchanged.",
                )
            self.received[node].add((index, entry.term))
            if entry.value is not None:
                self.logged[write_id(entry.value)].add((index, entry.term))
        if append.commit_index >= len(self.states):
            raise Violation(
                event,
                f"{node} announced commit index {append.commit_index} in term {term}, but "
                f"{self.explain_uncommitted(node, term, append.commit_index)}",
                COMMIT_HINT,
            )

    def explain_uncommitted(self, leader, term, index):
        log = self.logs[term]
        holders = {leader, *(node for node, last in self.confirmed[term].items() if last >= index)}
        if len(holders) >= self.run.majority and index < len(log):
            return f"entry {index} is of term {log[index]}, and could be overwritten (figure 8)"
        return f"only {join_names(holders)} had confirmed entry {index} in that term"

    def receive_append(self, event, append):
        node = event.node
        for index, entry in enumerate(append.entries, append.previous_index + 1):
            self.received[node].add((index, entry.term))
        promised = self.promised[node]
        if append.term > promised[-1]:  # entries that a later leader lacks were not committed
            self.promised[node] = promised[: _shared_length(promised, self.logs[append.term])]

    def check_confirmation(self, event, appended):
        node, log = event.node, self.logs.get(appended.term, [0])
        for index in range(1, appended.index + 1):
            if index >= len(log) or (index, log[index]) not in self.received[node]:
                raise Violation(
                    event,
                    f"{node} replied that its log matches the leader's up to entry "
                    f"{appended.index}, but it never received that leader's entry {index}",
                    "Does the previous entry match in index and term? Up to which index does an "
                    "Append prove that the two logs match?",
                )
        self.promise(node, log[: appended.index + 1])

    def promise(self, node, log):
        if _shared_length(log, self.promised[node]) < len(log):
            self.promised[node] = log

    def check_rejection(self, event, differs):
        append, promised = event.message, self.promised[event.node]
        index = append.previous_index
        if differs.term == append.term and promised[index : index + 1] == [append.previous_term]:
            raise Violation(
                event,
                f"{event.node} had acknowledged entry {index} of term {append.previous_term}, and "
                "now replies Differs to an Append that follows this entry",
                PERSIST_HINT,
            )

    def count_confirmation(self, event, appended):
        confirmed, log = self.confirmed[appended.term], self.logs.get(appended.term, [0])
        confirmed[event.sender] = max(appended.index, confirmed.get(event.sender, 0))
        indexes = sorted([*confirmed.values(), *[0] * len(self.run.members)], reverse=True)
        on_majority, on_all = indexes[self.run.majority - 2], indexes[len(self.run.members) - 2]
        committed = on_majority if log[on_majority] == appended.term else on_all
        if event.role == "leader" and event.node not in confirmed:
            self.promise_if_current(event.node, log[: committed + 1])
        for index in range(len(self.states), committed + 1):
            entry, state = self.entries[index, log[index]], self.states[-1]
            if (write := write_id(entry.value)) in self.applied_at:
                self.repeated.add(write)
            elif write is not None:
                self.applied_at[write] = index
                state = {**state, entry.key: write}
            self.states.append(state)
            self.committed_terms.append(log[index])

    def promise_if_current(self, leader, log):
        """A leader counts itself toward the majority. A delayed reply may be for an older log."""
        if (log[-1], len(log) - 1) > self.last_promised(leader):
            self.promised[leader] = log

    def check_values(self, event):
        node = event.node
        if event.kind == "start":
            self.lowest[node] = 0
        elif event.values is self.checked.get(node):
            return
        self.checked[node] = event.values
        state = {key: write_id(values[0]) for key, values in event.values.items()}
        if state in self.states[self.lowest[node] :]:
            self.lowest[node] = self.states.index(state, self.lowest[node])
            return
        for key, write in state.items():
            if write not in self.applied_at:
                raise Violation(
                    event,
                    f"{node} applied {describe(event.stored(key))}, which is not committed",
                    COMMIT_HINT
                    if event.role == "leader"
                    else "A follower applies an entry only if the leader's commit index covers it, "
                    "and the consistency check has shown that the leader has the same entry.",
                )
        order = ", ".join(describe(self.writes[write]) for write in self.applied_at)
        stored = describe([values[0] for values in event.values.values()])
        raise Violation(
            event,
            f"The committed writes are, in order, {order}. {node} now stores {stored}: it skipped "
            "a write, or applied one again",
            RETRY_HINT,
        )

    def note_request(self, event):
        if (request := event.request) is not None:
            self.exposed_before[request] = self.exposed
            if request.value is not None:
                self.writes[write_id(request.value)] = request.value
                self.accepted[write_id(request.value)].add(request)

    def may_commit(self, position):
        """Return whether an entry is committed, or is compatible with the committed ones."""
        (index, term), terms = position, self.committed_terms
        return terms[index] == term if index < len(terms) else term >= terms[-1]

    def check_responses(self, event):
        for write in (operation for operation in event.refused if operation.value is not None):
            self.accepted[write_id(write.value)].discard(write)
        self.refused |= {write_id(operation.value) for operation in event.refused}
        for write in self.refused if event.refused or event.request else ():
            if not self.accepted[write] and any(map(self.may_commit, self.logged.get(write, ()))):
                raise Violation(
                    event,
                    f"The write {describe(self.writes[write])} was refused, but is in a leader's "
                    "log and may be committed",
                    "self.refuse means that the request had no effect and never will.",
                )
        for operation in event.answered:
            if operation.value is None:
                self.check_read(event, operation)
            elif write_id(operation.value) in self.applied_at:
                self.exposed = max(self.exposed, self.applied_at[write_id(operation.value)])
            else:
                raise Violation(
                    event,
                    f"{event.node} acknowledged {describe(operation.value)}, which is not "
                    "committed",
                    "A request waits for its own entry, not for an index: a later leader may "
                    f"have replaced it. {COMMIT_HINT}",
                )

    def check_read(self, event, read):
        write = write_id(next(iter(read.returned), None))
        possible = [state.get(read.key) for state in self.states[self.exposed_before[read] :]]
        if write not in possible:
            raise Violation(
                event,
                f"A read of {read.key} on {event.node} returned {describe(read.returned)}, but "
                f"the committed value was {describe(self.writes[possible[0]])} when it began",
                RETRY_HINT
                if write in self.repeated
                else "How does a leader confirm that it has not been deposed, and that it has "
                "applied all committed entries? Does the response belong to this request?",
            )
        self.exposed = max(self.exposed, self.applied_at.get(write, 0))


def logs_follow_figure_3(run, lab):
    model = _Model(run, lab)
    for event in run.events:
        model.step(event)


def read_is_confirmed_after_it_arrives(run, lab):
    """A reply shows only that the replica was the leader when the reply was sent. Which replies
    cannot have been sent before the read arrived?
    """
    clocks = []  # by event, its vector clock: each replica's latest step that it depends on
    latest = {node: dict.fromkeys(run.members, -1) for node in run.members}
    for event in run.events:
        clock = latest[event.node] | {event.node: event.index}
        if event.cause is not None:
            clock = {node: max(at, clocks[event.cause.index][node]) for node, at in clock.items()}
        latest[event.node] = clock
        clocks.append(clock)
        for read in (operation for operation in event.answered if operation.value is None):
            heard = [node for node, at in clock.items() if at >= read.index]
            if len(heard) < run.majority:
                raise Violation(
                    event,
                    f"{event.node} answered a read, although only {join_names(heard)} had "
                    "confirmed anything since the read began. The others may have a new leader",
                )

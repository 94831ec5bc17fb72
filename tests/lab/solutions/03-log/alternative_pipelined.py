"""A correct log that pipelines its entries and stores each one under its own key.

A rejection skips a whole term. Writes wait for their identity, even across terms, and a retry of an
applied write is answered at once. A read waits for a no-op instead of an entry of its own.
"""

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

HEARTBEAT = 50 * MS


class Entry(Record):
    """A log entry: one client request, or a no-op, which is `Entry(term)`."""

    term: int  # the term of the leader that appended the entry
    key: str = ""
    value: Value | None = None  # None for a read or a no-op


class Ask(Record):
    """RequestVote: a candidate asks for a vote, with the index and term of its last entry."""

    term: int
    last_index: int
    last_term: int


class Vote(Record):
    """Reply to RequestVote: the sender grants its vote for this term."""

    term: int


class Append(Record):
    """AppendEntries: the entries that follow `previous_index`, or a heartbeat if there are none."""

    term: int
    previous_index: int
    previous_term: int
    entries: list[Entry]
    commit_index: int


class Appended(Record):
    """AppendEntries succeeded: the follower's log matches the leader's up to this index."""

    term: int
    index: int


class Differs(Record):
    """AppendEntries failed the consistency check: the leader must resend from this index."""

    term: int
    index: int


class Log(Replica):
    """A replica that applies a replicated log to its key-value store."""

    promises = Promises(
        "an acknowledged write is in the log of every later leader",
        one_order=True,
        durable=True,
        fresh=True,
        converges=True,
        idempotent=True,
        has_leader=True,
    )

    def start(self):
        self.vote = self.disk.get("vote", "")
        length = self.disk.get("length", 1)
        self.log = [Entry(0), *(self.disk[f"entry {index}"] for index in range(1, length))]
        self.committed = 0
        self.done = set()  # (writer, number) of each applied write
        self.writes = {}  # (writer, number) -> requests
        self.reads = []  # (index and term of a no-op, request)
        self.become("follower", self.disk.get("term", 0))
        self.reset_election_timer()

    def reset_election_timer(self):
        self.set_timer("election", self.random.randint(300, 600) * MS)

    def enter_term(self, term: int, role: str, vote: str = ""):
        self.disk["term"], self.disk["vote"] = term, vote
        self.vote = vote
        self.become(role, term)

    def put_entry(self, index, entry):
        if index < len(self.log):
            self.disk["length"] = index
        self.log[index:] = [entry]
        self.disk[f"entry {index}"] = entry
        self.disk["length"] = len(self.log)

    def on_timer(self, timer: str):
        if self.role == "leader":
            self.replicate()
        elif timer == "election":
            self.enter_term(self.term + 1, "candidate", vote=self.me)
            self.votes = {self.me}
            self.reset_election_timer()
            for peer in self.peers:
                self.send(peer, Ask(self.term, len(self.log) - 1, self.log[-1].term))

    def receive(self, sender: str, message: Record):
        if message.term > self.term:
            self.enter_term(message.term, "follower")
            self.reset_election_timer()
        if message.term < self.term:
            if isinstance(message, Append):
                self.send(sender, Differs(self.term, len(self.log)))  # deposes the sender
        elif isinstance(message, Ask):
            self.on_ask(sender, message)
        elif isinstance(message, Append):
            self.on_append(sender, message)
        elif isinstance(message, Vote) and self.role == "candidate":
            self.votes.add(sender)
            if len(self.votes) == len(self.members) // 2 + 1:
                self.become("leader", self.term, self.me)
                self.sent = dict.fromkeys(self.peers, len(self.log) - 1)
                self.matched = dict.fromkeys(self.peers, 0)
                self.propose(Entry(self.term))
        elif isinstance(message, Appended) and self.role == "leader":
            self.matched[sender] = max(self.matched[sender], message.index)
            index = sorted(self.matched.values())[-(len(self.members) // 2)]
            if self.log[index].term == self.term:
                self.commit(index)
        elif isinstance(message, Differs) and self.role == "leader":
            resume = max(self.matched[sender], message.index - 1)
            if resume < self.sent[sender]:
                self.sent[sender] = resume
                self.send_entries(sender)

    def on_ask(self, candidate, ask):
        last_term = self.log[-1].term
        if ask.last_term < last_term or self.vote not in ("", candidate):
            return
        if ask.last_term > last_term or ask.last_index + 1 >= len(self.log):
            self.vote = self.disk["vote"] = candidate
            self.reset_election_timer()
            self.send(candidate, Vote(self.term))

    def on_append(self, leader, append):
        self.become("follower", self.term, leader)
        self.reset_election_timer()
        terms = [entry.term for entry in self.log]
        if append.previous_index >= len(terms):
            self.send(leader, Differs(self.term, len(terms)))
        elif terms[append.previous_index] != append.previous_term:
            self.send(leader, Differs(self.term, terms.index(terms[append.previous_index])))
        else:
            for index, entry in enumerate(append.entries, append.previous_index + 1):
                if self.log[index : index + 1] != [entry]:
                    self.put_entry(index, entry)
            last = append.previous_index + len(append.entries)
            self.send(leader, Appended(self.term, last))
            self.commit(min(last, append.commit_index))

    def propose(self, entry):
        self.put_entry(len(self.log), entry)
        self.replicate()

    def replicate(self):
        self.set_timer("heartbeat", HEARTBEAT)
        for peer in self.peers:
            self.send_entries(peer)

    def send_entries(self, peer):
        previous, self.sent[peer] = self.sent[peer], len(self.log) - 1
        entries = self.log[previous + 1 :]
        term = self.log[previous].term
        self.send(peer, Append(self.term, previous, term, entries, self.committed))

    def commit(self, index):
        for entry in self.log[self.committed + 1 : index + 1]:
            if entry.value is not None:
                identity = entry.value.writer, entry.value.number
                if identity not in self.done:
                    self.done.add(identity)
                    self.values[entry.key] = entry.value
                for request in self.writes.pop(identity, []):
                    self.answer(request)
        self.committed = max(self.committed, index)
        for barrier, term, request in self.reads:
            if barrier <= self.committed and self.log[barrier].term == term:
                self.answer(request, self.values.get(request.key))
        self.reads = [read for read in self.reads if read[0] > self.committed]

    def read(self, request: Request):
        if self.role == "leader":
            self.reads.append((len(self.log), self.term, request))
            self.propose(Entry(self.term))
        else:
            self.refuse(request)

    def write(self, request: Request):
        identity = request.value.writer, request.value.number
        if identity in self.done:
            self.answer(request)
        elif self.role == "leader":
            self.writes.setdefault(identity, []).append(request)
            self.propose(Entry(self.term, request.key, request.value))
        else:
            self.refuse(request)


backend = make(Log)

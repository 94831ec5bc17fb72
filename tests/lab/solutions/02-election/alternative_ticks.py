"""A correct election with one periodic timer and a deadline.

Its timeouts are shorter, a candidate repeats its requests, votes are kept by term, and a later term
does not postpone a follower's deadline.
"""

from replication.replica import MS, Record, Replica, Request, make

HEARTBEAT = 50 * MS


class Ask(Record):
    """RequestVote: a candidate asks for a vote in this term."""

    term: int


class Vote(Record):
    """Reply to RequestVote: the sender grants its vote for this term."""

    term: int


class Heartbeat(Record):
    """Sent periodically by the leader of this term (in Raft, an empty AppendEntries)."""

    term: int


class Election(Replica):
    """A replica that elects at most one leader per term."""

    def start(self):
        term, self.voted_for = self.disk.get("ballot", (0, None))
        self.ballots = {}  # term -> voter -> True
        self.become("follower", term)
        self.postpone()
        self.set_timer("tick", self.random.randint(1, 50) * MS)

    def postpone(self):
        self.deadline_ns = self.now_ns + self.random.randint(300, 550) * MS

    def record(self, role, term, voted_for):
        self.voted_for = voted_for
        self.disk["ballot"] = term, voted_for
        self.become(role, term, self.leader if term == self.term else "")

    def on_timer(self, timer: str):
        self.set_timer("tick", HEARTBEAT)
        if self.role != "leader" and self.now_ns >= self.deadline_ns:
            self.record("candidate", self.term + 1, self.me)
            self.postpone()
        self.announce()

    def announce(self):
        for peer in self.peers:
            if self.role == "leader":
                self.send(peer, Heartbeat(self.term))
            elif self.role == "candidate" and peer not in self.ballots.get(self.term, {}):
                self.send(peer, Ask(self.term))

    def receive(self, sender: str, message: Record):
        if message.term > self.term:
            if self.role == "leader":
                self.postpone()
            self.record("follower", message.term, None)
        if isinstance(message, Vote):
            self.ballots.setdefault(message.term, {})[sender] = True
            count = 1 + len(self.ballots.get(self.term, {}))
            if self.role == "candidate" and 2 * count > len(self.members):
                self.become("leader", self.term, self.me)
                self.announce()
        elif message.term == self.term and isinstance(message, Heartbeat):
            self.become("follower", self.term, sender)
            self.postpone()
        elif message.term == self.term and self.voted_for in (None, sender):
            self.record(self.role, self.term, sender)
            self.postpone()
            self.send(sender, Vote(self.term))

    def read(self, request: Request):
        if self.role == "leader":
            self.answer(request, self.values.get(request.key))
        else:
            self.refuse(request)

    def write(self, request: Request):
        if self.role == "leader":
            self.values[request.key] = request.value
            self.answer(request)
        else:
            self.refuse(request)


backend = make(Election)

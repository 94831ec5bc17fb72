"""Raft log replication. Each request becomes a log entry, and is applied once it is committed."""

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
        self.log = [Entry(0)]  # a placeholder, so that indexes start at 1
        # TODO: which other state must be restored from disk?
        self.become("follower", self.disk.get("term", 0))
        self.reset_election_timer()

    def reset_election_timer(self):
        self.set_timer("election", self.random.randint(300, 600) * MS)

    def enter_term(self, term: int, role: str, vote: str = ""):
        self.disk["term"], self.disk["vote"] = term, vote
        self.vote = vote
        self.become(role, term)

    def on_timer(self, timer: str):
        if timer == "heartbeat":
            self.replicate()
            return
        self.enter_term(self.term + 1, "candidate", vote=self.me)
        self.votes = {self.me}
        self.reset_election_timer()
        for peer in self.peers:
            self.send(peer, Ask(self.term, len(self.log) - 1, self.log[-1].term))

    def receive(self, sender: str, message: Record):
        if message.term < self.term:
            return
        if message.term > self.term:
            self.enter_term(message.term, "follower")
            self.stop_timer("heartbeat")
            self.reset_election_timer()
        match message:
            case Ask() if self.vote in ("", sender) and self.is_up_to_date(message):
                self.vote = self.disk["vote"] = sender
                self.reset_election_timer()
                self.send(sender, Vote(self.term))
            case Vote() if self.role == "candidate":
                self.votes.add(sender)
                if len(self.votes) > len(self.members) // 2:
                    self.become("leader", self.term, self.me)
                    self.stop_timer("election")
                    self.replicate()
            case Append():
                self.become("follower", self.term, sender)
                self.reset_election_timer()
                # TODO: check and append the entries, then advance the commit index
            # TODO: handle Appended and Differs

    def is_up_to_date(self, ask: Ask) -> bool:
        """Return whether the candidate's log is at least as up to date as ours (Raft §5.4.1)."""
        return True  # TODO

    def replicate(self):
        """Send each follower the entries that it lacks, or a heartbeat if it lacks none."""
        self.set_timer("heartbeat", HEARTBEAT)
        for peer in self.peers:
            self.send(peer, Append(self.term, 0, 0, [], 0))  # TODO

    def read(self, request: Request):
        if self.role == "leader":
            self.answer(request, self.values.get(request.key))  # TODO: is it still the leader?
        else:
            self.refuse(request)

    def write(self, request: Request):
        if self.role == "leader":
            self.values[request.key] = request.value  # TODO: what if this replica crashes now?
            self.answer(request)
        else:
            self.refuse(request)


backend = make(Log)

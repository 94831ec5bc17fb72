"""A correct log that refuses a write once another entry is committed at its index."""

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
        self.log = [*self.disk.get("log", [Entry(0)])]  # a placeholder, so that indexes start at 1
        self.commit_index = 0
        self.applied = {}  # client -> the number of its last applied write
        self.waiting = {}  # index -> the requests appended there, each with its term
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
                if self.is_majority(self.votes):
                    self.become_leader()
            case Append():
                self.become("follower", self.term, sender)
                self.reset_election_timer()
                self.append_entries(sender, message)
            case Appended() if self.role == "leader":
                self.match_index[sender] = max(self.match_index[sender], message.index)
                self.next_index[sender] = self.match_index[sender] + 1
                self.commit()
            case Differs() if self.role == "leader":
                self.next_index[sender] = message.index
                self.send_entries(sender)

    def is_majority(self, replicas: set[str]) -> bool:
        return len(replicas) > len(self.members) // 2

    def is_up_to_date(self, ask: Ask) -> bool:
        """Return whether the candidate's log is at least as up to date as ours (Raft §5.4.1)."""
        return (ask.last_term, ask.last_index) >= (self.log[-1].term, len(self.log) - 1)

    def become_leader(self):
        self.become("leader", self.term, self.me)
        self.stop_timer("election")
        self.next_index = dict.fromkeys(self.peers, len(self.log))
        self.match_index = dict.fromkeys(self.peers, 0)
        self.append(Entry(self.term))  # a no-op, which commits the entries of earlier terms

    def append(self, entry: Entry):
        self.log.append(entry)
        self.disk["log"] = self.log
        self.replicate()

    def replicate(self):
        self.set_timer("heartbeat", HEARTBEAT)
        for peer in self.peers:
            self.send_entries(peer)

    def send_entries(self, peer: str):
        before = self.next_index[peer] - 1
        entries = self.log[before + 1 :]
        term = self.log[before].term
        self.send(peer, Append(self.term, before, term, entries, self.commit_index))

    def append_entries(self, leader: str, message: Append):
        index = message.previous_index
        if index >= len(self.log) or self.log[index].term != message.previous_term:
            self.send(leader, Differs(self.term, min(index, len(self.log))))
            return
        for entry in message.entries:
            index += 1
            if index >= len(self.log) or self.log[index].term != entry.term:
                self.log[index:] = [entry]
        if message.entries:
            self.disk["log"] = self.log
        self.apply(min(message.commit_index, index))
        self.send(leader, Appended(self.term, index))

    def commit(self):
        """Advance the commit index to the last entry of this term on a majority (Raft §5.4.2)."""
        for index in range(len(self.log) - 1, self.commit_index, -1):
            have = {self.me} | {peer for peer in self.peers if self.match_index[peer] >= index}
            if self.is_majority(have) and self.log[index].term == self.term:
                self.apply(index)
                return

    def apply(self, commit_index: int):
        while self.commit_index < commit_index:
            self.commit_index += 1
            entry = self.log[self.commit_index]
            value = entry.value
            if value and self.applied.get(value.writer, 0) < value.number:
                self.applied[value.writer] = value.number
                self.values[entry.key] = value
            for term, request in self.waiting.pop(self.commit_index, []):
                if term == entry.term:
                    self.answer(request, self.values.get(entry.key))
                elif request.value is None or not self.is_in_log(request.value):
                    # Another entry is committed at its index, so this one never will be.
                    self.refuse(request)

    def is_in_log(self, value: Value) -> bool:
        write = value.writer, value.number
        return any(e.value and (e.value.writer, e.value.number) == write for e in self.log)

    def write(self, request: Request):
        if self.role != "leader":
            self.refuse(request)
            return
        self.waiting.setdefault(len(self.log), []).append((self.term, request))
        self.append(Entry(self.term, request.key, request.value))

    read = write  # a deposed leader cannot commit, so it serves no stale reads


backend = make(Log)

"""The log of Raft. What clients ask for is an entry, and takes effect when it is committed."""

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

HEARTBEAT = 50 * MS


class Entry(Record):
    """One request of a client, or none: `Entry(term)`."""

    term: int  # of the leader that appended it
    key: str = ""
    value: Value | None = None  # None: it was a read


class Ask(Record):
    """Vote for me in this term. My log ends so."""

    term: int
    last_index: int
    last_term: int


class Vote(Record):
    """You have my vote for this term."""

    term: int


class Append(Record):
    """I lead this term. These entries come after the previous one; without any: a heartbeat."""

    term: int
    previous_index: int
    previous_term: int
    entries: list[Entry]
    commit_index: int


class Appended(Record):
    """My log equals yours up to this index."""

    term: int
    index: int


class Differs(Record):
    """I lack your previous entry. Send again, from this index on."""

    term: int
    index: int


class Log(Replica):
    """One log, the same on every replica."""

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
        self.log = [
            *self.disk.get("log", [Entry(0)])
        ]  # the first entry is none: indexes begin at 1
        self.commit_index = 0
        self.applied = {}  # client -> the number of its last write that took effect
        self.waiting = {}  # index -> the request that is answered when it is committed
        self.become("follower", self.disk.get("term", 0))
        self.wait()

    def wait(self):
        self.set_timer("election", self.random.randint(300, 600) * MS)

    def enter(self, term: int, role: str, vote: str = ""):
        self.disk["term"], self.disk["vote"] = term, vote
        self.vote = vote
        self.waiting = {}
        self.become(role, term)

    def ring(self, timer: str):
        if timer == "heartbeat":
            self.replicate()
            return
        self.enter(self.term + 1, "candidate", vote=self.me)
        self.votes = {self.me}
        self.wait()
        for peer in self.peers:
            self.send(peer, Ask(self.term, len(self.log) - 1, self.log[-1].term))

    def receive(self, sender: str, message: Record):
        if message.term < self.term:
            return
        if message.term > self.term:
            self.enter(message.term, "follower")
            self.stop_timer("heartbeat")
            self.wait()
        match message:
            case Ask() if self.vote in ("", sender) and self.lacks_nothing(message):
                self.vote = self.disk["vote"] = sender
                self.wait()
                self.send(sender, Vote(self.term))
            case Vote() if self.role == "candidate":
                self.votes.add(sender)
                if self.is_majority(self.votes):
                    self.lead()
            case Append():
                self.become("follower", self.term, sender)
                self.wait()
                self.store(sender, message)
            case Appended() if self.role == "leader":
                self.match_index[sender] = max(self.match_index[sender], message.index)
                self.next_index[sender] = self.match_index[sender] + 1
                self.commit()
            case Differs() if self.role == "leader":
                self.next_index[sender] = message.index
                self.send_entries(sender)

    def is_majority(self, replicas: set[str]) -> bool:
        return len(replicas) > len(self.members) // 2

    def lacks_nothing(self, ask: Ask) -> bool:
        """Raft §5.4.1: whoever gets a vote has everything that the voter has."""
        return (ask.last_term, ask.last_index) >= (self.log[-1].term, len(self.log) - 1)

    def lead(self):
        self.become("leader", self.term, self.me)
        self.stop_timer("election")
        self.next_index = dict.fromkeys(self.peers, len(self.log))
        self.match_index = dict.fromkeys(self.peers, 0)
        self.append(Entry(self.term))  # with it the entries of earlier terms are committed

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

    def store(self, leader: str, message: Append):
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
        """Commit what a majority has, up to an entry of this term (Raft §5.4.2)."""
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
            if self.commit_index in self.waiting:
                self.answer(self.waiting.pop(self.commit_index), self.values.get(entry.key))

    def write(self, request: Request):
        if self.role != "leader":
            self.refuse(request)
            return
        self.waiting[len(self.log)] = request
        self.append(Entry(self.term, request.key, request.value))

    read = write  # a leader that was replaced can't commit, so it answers no reads


backend = make(Log)

"""Raft leader election, without the log: the leader serves requests from its own memory."""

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
        self.vote = self.disk.get("vote", "")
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
            self.send_heartbeats()
            return
        self.enter_term(self.term + 1, "candidate", vote=self.me)
        self.votes = {self.me}
        self.reset_election_timer()
        for peer in self.peers:
            self.send(peer, Ask(self.term))

    def send_heartbeats(self):
        self.set_timer("heartbeat", HEARTBEAT)
        for peer in self.peers:
            self.send(peer, Heartbeat(self.term))

    def receive(self, sender: str, message: Record):
        if message.term < self.term:
            return
        if message.term > self.term:
            self.enter_term(message.term, "follower")
            self.stop_timer("heartbeat")
            self.reset_election_timer()
        match message:
            case Ask() if self.vote in ("", sender):
                self.vote = self.disk["vote"] = sender
                self.reset_election_timer()
                self.send(sender, Vote(self.term))
            case Vote() if self.role == "candidate":
                self.votes.add(sender)
                if len(self.votes) > len(self.members) // 2:
                    self.become("leader", self.term, self.me)
                    self.stop_timer("election")
                    self.send_heartbeats()
            case Heartbeat():
                self.become("follower", self.term, sender)
                self.reset_election_timer()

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

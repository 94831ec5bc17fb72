"""The election of Raft, without its log: a leader answers from its own memory."""

from replication.replica import MS, Record, Replica, Request, make

HEARTBEAT = 50 * MS


class Ask(Record):
    """Vote for me in this term."""

    term: int


class Vote(Record):
    """You have my vote for this term."""

    term: int


class Heartbeat(Record):
    """I lead this term."""

    term: int


class Election(Replica):
    """At most one leader in each term."""

    def start(self):
        self.vote = self.disk.get("vote", "")
        self.become("follower", self.disk.get("term", 0))
        self.wait()

    def wait(self):
        self.set_timer("election", self.random.randint(300, 600) * MS)

    def enter(self, term: int, role: str, vote: str = ""):
        self.disk["term"], self.disk["vote"] = term, vote
        self.vote = vote
        self.become(role, term)

    def ring(self, timer: str):
        if timer == "heartbeat":
            self.beat()
            return
        self.enter(self.term + 1, "candidate", vote=self.me)
        self.votes = {self.me}
        self.wait()
        for peer in self.peers:
            self.send(peer, Ask(self.term))

    def beat(self):
        self.set_timer("heartbeat", HEARTBEAT)
        for peer in self.peers:
            self.send(peer, Heartbeat(self.term))

    def receive(self, sender: str, message: Record):
        if message.term < self.term:
            return
        if message.term > self.term:
            self.enter(message.term, "follower")
            self.stop_timer("heartbeat")
            self.wait()
        match message:
            case Ask() if self.vote in ("", sender):
                self.vote = self.disk["vote"] = sender
                self.wait()
                self.send(sender, Vote(self.term))
            case Vote() if self.role == "candidate":
                self.votes.add(sender)
                if len(self.votes) > len(self.members) // 2:
                    self.become("leader", self.term, self.me)
                    self.stop_timer("election")
                    self.beat()
            case Heartbeat():
                self.become("follower", self.term, sender)
                self.wait()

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

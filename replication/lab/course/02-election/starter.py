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
        """Start as a follower, in the latest term that is on disk."""
        self.become("follower", self.disk.get("term", 0))
        # TODO: restore the vote of that term, and start the election timer

    def on_timer(self, timer: str):
        """Handle the expiry of a timer that was set with `self.set_timer(timer, ...)`."""
        # TODO

    def receive(self, sender: str, message: Record):
        # TODO: handle a later term and an earlier term, then Ask, Vote and Heartbeat
        pass

    def read(self, request: Request):
        if self.role == "leader":
            self.answer(request, self.values.get(request.key))
        else:
            self.refuse(request)  # redirects the client to self.leader

    def write(self, request: Request):
        if self.role == "leader":
            self.values[request.key] = request.value
            self.answer(request)
        else:
            self.refuse(request)


backend = make(Election)

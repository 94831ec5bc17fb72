"""Quorums. Five replicas, and any of them takes any request."""

from replication.promises import Promises
from replication.replica import Record, Replica, Request, Value, make

W = 3  # replicas that have a write on disk before it is acknowledged
R = 3  # replicas that a read hears before it answers


class Store(Record):
    """Keep this, and say so."""

    request: int
    key: str
    value: Value


class Stored(Record):
    """I have kept it."""

    request: int


class Ask(Record):
    """What do you have?"""

    request: int
    key: str


class Have(Record):
    """This, or nothing."""

    request: int
    value: Value | None


class Quorum(Replica):
    """A read sees every write that was acknowledged before it."""

    family = "leaderless"
    promises = Promises("R + W > N", n=5, r=R, w=W, durable=True, fresh=True)

    def start(self):
        self.values = dict(self.disk)
        self.waiting = {}  # request id -> the request, who has answered, the newest value

    def keep(self, key: str, value: Value):
        """Take a value, unless this replica has a newer one."""
        held = self.values.get(key)
        if held is None or held.time_ns < value.time_ns:
            self.values[key] = self.disk[key] = value

    def write(self, request: Request):
        """Acknowledge with `self.answer(request)`, once W replicas have it."""
        self.keep(request.key, request.value)
        self.waiting[request.id] = request, {self.me}, None
        for peer in self.peers:
            self.send(peer, Store(request.id, request.key, request.value))

    def read(self, request: Request):
        """Answer with `self.answer(request, value)`, once R replicas have said what they have."""
        self.waiting[request.id] = request, {self.me}, self.values.get(request.key)
        for peer in self.peers:
            self.send(peer, Ask(request.id, request.key))

    def receive(self, sender: str, message: Record):
        match message:
            case Store():
                self.keep(message.key, message.value)
                self.send(sender, Stored(message.request))
            case Ask():
                self.send(sender, Have(message.request, self.values.get(message.key)))
            case Stored():
                self.heard(sender, message.request, None, W)
            case Have():
                self.heard(sender, message.request, message.value, R)

    def heard(self, sender, number, value, enough):
        if number not in self.waiting:
            return
        request, heard, newest = self.waiting[number]
        heard.add(sender)
        if value is not None and (newest is None or value.time_ns > newest.time_ns):
            newest = value
        self.waiting[number] = request, heard, newest
        if len(heard) >= enough:
            del self.waiting[number]
            self.answer(request, newest, counted=heard)


backend = make(Quorum)

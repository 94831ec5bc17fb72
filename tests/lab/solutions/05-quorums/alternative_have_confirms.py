"""A correct coordinator for which a Have with its value replaces a lost Stored."""

from replication.promises import Promises
from replication.replica import Record, Replica, Request, Value, make

W = 3  # write quorum: replicas that store a write before it is acknowledged
R = 3  # read quorum: replicas that reply before a read is answered


class Store(Record):
    """Write request from the coordinator: store this value and acknowledge it."""

    request: int
    key: str
    value: Value


class Stored(Record):
    """Acknowledgement of a Store: the value, or a newer one, is on the sender's disk."""

    request: int


class Ask(Record):
    """Read request from the coordinator: return the value of this key."""

    request: int
    key: str


class Have(Record):
    """Reply to Ask: the sender's value, or None if it has none."""

    request: int
    value: Value | None


class Quorum(Replica):
    """A replica with overlapping quorums: a read sees every write acknowledged before it."""

    family = "leaderless"
    promises = Promises("R + W > N", n=5, r=R, w=W, durable=True, fresh=True)

    def start(self):
        self.values = dict(self.disk)  # so store nothing but values on disk
        self.waiting = {}  # request id -> the request, the replicas that replied, the newest value

    def store(self, key: str, value: Value):
        """Store a value, unless this replica has a newer one (last-write-wins)."""
        stored = self.values.get(key)
        if stored is None or stored.time_ns < value.time_ns:
            self.values[key] = self.disk[key] = value

    def write(self, request: Request):
        """Coordinate a write: call `self.answer(request)` once W replicas have stored it."""
        self.store(request.key, request.value)
        self.waiting[request.id] = request, {self.me}, None
        for peer in self.peers:
            self.send(peer, Store(request.id, request.key, request.value))

    def read(self, request: Request):
        """Coordinate a read: call `self.answer(request, value)` once R replicas have replied."""
        self.waiting[request.id] = request, {self.me}, self.values.get(request.key)
        for peer in self.peers:
            self.send(peer, Ask(request.id, request.key))

    def receive(self, sender: str, message: Record):
        match message:
            case Store():
                self.store(message.key, message.value)
                self.send(sender, Stored(message.request))
            case Ask():
                self.send(sender, Have(message.request, self.values.get(message.key)))
            case Stored():
                self.on_reply(sender, message.request, None, W)
            case Have():
                self.on_reply(sender, message.request, message.value, R)
                # A replica reports only what is on its disk, so this replaces a lost Stored.
                for number, (request, _, _) in [*self.waiting.items()]:
                    if request.value is not None and request.value == message.value:
                        self.on_reply(sender, number, None, W)

    def on_reply(self, sender, number, value, quorum):
        if number not in self.waiting:
            return
        request, heard, newest = self.waiting[number]
        heard.add(sender)
        if value is not None and (newest is None or value.time_ns > newest.time_ns):
            newest = value
        self.waiting[number] = request, heard, newest
        if len(heard) >= quorum:
            del self.waiting[number]
            self.answer(request, newest, counted=heard)


backend = make(Quorum)

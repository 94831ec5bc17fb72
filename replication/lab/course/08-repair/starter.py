"""Sloppy quorums, hinted handoff and read repair. Each key has a preference list of three nodes."""

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

N = 3  # home nodes of each key: the length of its preference list
W = 2  # write quorum: nodes that store a write, or a hint, before it is acknowledged
R = 2  # read quorum: home nodes that reply before a read is answered
FALLBACK_TIMEOUT = 50 * MS  # a write waits this long for a home node, then uses a fallback node
HANDOFF_INTERVAL = 200 * MS  # time between two attempts to hand off the hints


class Store(Record):
    """Write request: store this value, or a hint if `home` is another node, and acknowledge it."""

    request: int
    key: str
    value: Value
    home: str


class Stored(Record):
    """Acknowledgement of a Store: the value for node `home` is on the sender's disk."""

    request: int
    home: str


class Ask(Record):
    """Read request from the coordinator: return the value of this key."""

    request: int
    key: str


class Have(Record):
    """Reply to Ask: the sender's value, or None if it has none."""

    request: int
    value: Value | None


class Bring(Record):
    """Hinted handoff or read repair: a value that the receiving home node may have missed."""

    key: str
    value: Value


class Brought(Record):
    """Acknowledgement of a Bring: the home node has this value or a newer one."""

    key: str
    value: Value


def ring_order(key: str, members: tuple[str, ...]) -> tuple[str, ...]:
    """Return all nodes in ring order: the key's preference list, then its fallback nodes."""
    first = sum(key.encode()) % len(members)
    return members[first:] + members[:first]


class Repair(Replica):
    """A replica that accepts writes while home nodes are down, and repairs them later."""

    family = "leaderless"
    promises = Promises("replicas converge", n=N, durable=True, converges=True)

    def start(self):
        self.values = self.disk.get("values", {})
        self.waiting = {}  # request id -> (request, reply by home node)

    def preference_list(self, key: str) -> tuple[str, ...]:
        return ring_order(key, self.members)[:N]

    def send_or_deliver(self, replica: str, message: Record):
        """Send a message, or handle it immediately if it is addressed to this replica."""
        if replica == self.me:
            self.receive(self.me, message)
        else:
            self.send(replica, message)

    def write(self, request: Request):
        self.waiting[request.id] = request, {}
        for home in self.preference_list(request.key):
            self.send_or_deliver(home, Store(request.id, request.key, request.value, home))

    def read(self, request: Request):
        self.waiting[request.id] = request, {}
        for home in self.preference_list(request.key):
            self.send_or_deliver(home, Ask(request.id, request.key))

    def on_timer(self, timer: str):
        """Handle the expiry of a timer that was set with `self.set_timer(timer, ...)`."""
        # TODO: use fallback nodes for home nodes that have not replied; hand off the hints

    def receive(self, sender: str, message: Record):
        match message:
            case Store():
                self.store(
                    message.key, message.value
                )  # TODO: store a hint if it is for another node
                self.send_or_deliver(sender, Stored(message.request, message.home))
            case Ask():
                self.send_or_deliver(sender, Have(message.request, self.values.get(message.key)))
            case Stored() if message.request in self.waiting:
                request, replies = self.waiting[message.request]
                replies[message.home] = request.value
                if len(replies) >= W:
                    self.answer(request)
            case Have() if message.request in self.waiting:
                request, replies = self.waiting[message.request]
                replies[sender] = message.value
                if len(replies) >= R:
                    self.finish_read(request, replies)
            # TODO: handle Bring and Brought

    def store(self, key: str, value: Value):
        """Store a value, unless a newer one is already stored (last-write-wins)."""
        if key not in self.values or self.values[key].time_ns < value.time_ns:
            self.values[key] = value
            self.disk["values"] = self.values

    def finish_read(self, request: Request, replies: dict[str, Value | None]):
        """Answer a read with the newest value."""
        newest = max(filter(None, replies.values()), key=lambda value: value.time_ns, default=None)
        self.answer(request, newest, counted=replies)
        # TODO: read repair: update the home nodes that lack it


backend = make(Repair)

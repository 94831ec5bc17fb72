"""A correct replica that batches read repairs, and cancels those that become needless."""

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
        self.hints = self.disk.get("hints", {})  # "home key" -> the value to hand off
        self.repairs = {}  # (home, key) -> the value of a repair that waits for its batch
        self.known = {}  # (home, key) -> the newest timestamp that the home node has shown
        self.waiting = {}  # request id -> (request, reply by home node)
        self.set_timer("handoff", HANDOFF_INTERVAL)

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
        self.set_timer(f"{request.id}", FALLBACK_TIMEOUT)
        for home in self.preference_list(request.key):
            self.send_or_deliver(home, Store(request.id, request.key, request.value, home))

    def read(self, request: Request):
        self.waiting[request.id] = request, {}
        for home in self.preference_list(request.key):
            self.send_or_deliver(home, Ask(request.id, request.key))

    def on_timer(self, timer: str):
        if timer == "repair":
            repairs, self.repairs = self.repairs, {}
            for (home, key), value in repairs.items():
                if self.known.get((home, key), -1) < value.time_ns:  # it may have caught up
                    self.send_or_deliver(home, Bring(key, value))
            return
        if timer == "handoff":
            self.set_timer("handoff", HANDOFF_INTERVAL)
            for slot, value in self.hints.items():
                home, key = slot.split()
                self.send(home, Bring(key, value))
            return
        request, replies = self.waiting.pop(int(timer))
        silent = [home for home in self.preference_list(request.key) if home not in replies]
        if silent:
            self.waiting[request.id] = request, replies
        for home, other in zip(silent, ring_order(request.key, self.members)[N:], strict=False):
            self.send_or_deliver(other, Store(request.id, request.key, request.value, home))

    def receive(self, sender: str, message: Record):
        match message:
            case Store():
                if message.home == self.me:
                    self.store(self.values, message.key, message.value)
                else:
                    self.store(self.hints, f"{message.home} {message.key}", message.value)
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
                self.note(sender, request.key, message.value)
                if len(replies) >= R:
                    self.finish_read(request, replies)
            case Bring():
                self.store(self.values, message.key, message.value)
                self.send_or_deliver(sender, Brought(message.key, message.value))
            case Brought():
                self.note(sender, message.key, message.value)
                slot = f"{sender} {message.key}"
                if self.hints.get(slot) == message.value:
                    del self.hints[slot]
                    self.disk["hints"] = self.hints

    def store(self, table: dict[str, Value], slot: str, value: Value):
        """Store a value, unless a newer one is already stored (last-write-wins)."""
        if slot not in table or table[slot].time_ns < value.time_ns:
            table[slot] = value
            self.disk["values"], self.disk["hints"] = self.values, self.hints

    def note(self, home: str, key: str, value: Value | None):
        if value is not None:
            self.known[home, key] = max(value.time_ns, self.known.get((home, key), -1))

    def finish_read(self, request: Request, replies: dict[str, Value | None]):
        """Answer a read with the newest value, and repair the home nodes that lack it."""
        newest = max(filter(None, replies.values()), key=lambda value: value.time_ns, default=None)
        self.answer(request, newest, counted=replies)
        for home, value in replies.items():
            if value != newest:
                replies[home] = newest
                if not self.repairs:
                    self.set_timer("repair", 40 * MS)
                queued = self.repairs.get((home, request.key), newest)
                self.repairs[home, request.key] = max(queued, newest, key=lambda v: v.time_ns)
        if len(replies) == N:
            del self.waiting[request.id]


backend = make(Repair)

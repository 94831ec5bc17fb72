"""Sloppy quorums. Each key has three homes, and others stand in for those that are silent."""

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

N = 3  # homes of each key
W = 2  # replicas that have a write on disk before it is acknowledged
R = 2  # homes that a read hears before it answers
PATIENCE = 50 * MS  # how long a write waits for a home until another replica stands in
HAND_OFF = 200 * MS  # between two attempts to bring home what was kept for others


class Store(Record):
    """Keep this for ``home``, be it yourself or another, and say so."""

    request: int
    key: str
    value: Value
    home: str


class Stored(Record):
    """I have kept it."""

    request: int
    home: str


class Ask(Record):
    """What do you have?"""

    request: int
    key: str


class Have(Record):
    """This, or nothing."""

    request: int
    value: Value | None


class Bring(Record):
    """You are a home of this key and may have missed this value."""

    key: str
    value: Value


class Brought(Record):
    """I have it now."""

    key: str
    value: Value


def in_order(key: str, members: tuple[str, ...]) -> tuple[str, ...]:
    """Return all replicas: first the homes of the key, then those that stand in for them."""
    first = sum(key.encode()) % len(members)
    return members[first:] + members[:first]


class Repair(Replica):
    """Writes go on, and replicas become equal later."""

    family = "leaderless"
    promises = Promises("replicas become equal", n=N, durable=True, converges=True)

    def start(self):
        self.values = self.disk.get("values", {})
        self.hints = self.disk.get("hints", {})  # "home key" -> the value that is kept for it
        self.waiting = {}  # request id -> the request, and home -> what it has
        self.set_timer("hand off", HAND_OFF)

    def homes(self, key: str) -> tuple[str, ...]:
        return in_order(key, self.members)[:N]

    def tell(self, replica: str, message: Record):
        """Send a message, and take it at once if it is for this replica."""
        if replica == self.me:
            self.receive(self.me, message)
        else:
            self.send(replica, message)

    def write(self, request: Request):
        self.waiting[request.id] = request, {}
        self.set_timer(f"{request.id}", PATIENCE)
        for home in self.homes(request.key):
            self.tell(home, Store(request.id, request.key, request.value, home))

    def read(self, request: Request):
        self.waiting[request.id] = request, {}
        for home in self.homes(request.key):
            self.tell(home, Ask(request.id, request.key))

    def ring(self, timer: str):
        if timer == "hand off":
            self.set_timer("hand off", HAND_OFF)
            for place, value in self.hints.items():
                home, key = place.split()
                self.send(home, Bring(key, value))
            return
        request, heard = self.waiting.pop(int(timer))
        silent = [home for home in self.homes(request.key) if home not in heard]
        if silent:
            self.waiting[request.id] = request, heard
        for home, other in zip(silent, in_order(request.key, self.members)[N:], strict=False):
            self.tell(other, Store(request.id, request.key, request.value, home))

    def receive(self, sender: str, message: Record):
        match message:
            case Store():
                if message.home == self.me:
                    self.keep(self.values, message.key, message.value)
                else:
                    self.keep(self.hints, f"{message.home} {message.key}", message.value)
                self.tell(sender, Stored(message.request, message.home))
            case Ask():
                self.tell(sender, Have(message.request, self.values.get(message.key)))
            case Stored() if message.request in self.waiting:
                request, heard = self.waiting[message.request]
                heard[message.home] = request.value
                if len(heard) >= W:
                    self.answer(request)
            case Have() if message.request in self.waiting:
                request, heard = self.waiting[message.request]
                heard[sender] = message.value
                if len(heard) >= R:
                    self.finish(request, heard)
            case Bring():
                self.keep(self.values, message.key, message.value)
                self.tell(sender, Brought(message.key, message.value))
            case Brought():
                place = f"{sender} {message.key}"
                if self.hints.get(place) == message.value:
                    del self.hints[place]
                    self.disk["hints"] = self.hints

    def keep(self, kept: dict[str, Value], place: str, value: Value):
        """Take a value, unless there is a newer one."""
        if place not in kept or kept[place].time_ns < value.time_ns:
            kept[place] = value
            self.disk["values"], self.disk["hints"] = self.values, self.hints

    def finish(self, request: Request, heard: dict[str, Value | None]):
        """Answer a read with the newest value, and bring it to the homes that lack it."""
        newest = max(filter(None, heard.values()), key=lambda value: value.time_ns, default=None)
        self.answer(request, newest, counted=heard)
        for home, value in heard.items():
            if value != newest:
                heard[home] = newest
                self.tell(home, Bring(request.key, newest))
        if len(heard) == N:
            del self.waiting[request.id]


backend = make(Repair)

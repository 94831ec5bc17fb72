"""Shopping carts. Any replica takes any request, and tells the others later."""

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

SHARE = 100 * MS  # between two messages with everything that a replica has


class Version(Record):
    """A value, which write it was, and which writes its client had seen."""

    value: Value
    replica: str  # that took the write
    number: int  # of this write, among those that the replica took for the key: 1, 2, ...
    seen: dict[str, int]  # replica -> the highest number that the client had seen


class Share(Record):
    """All versions that I have of this key."""

    key: str
    versions: list[Version]


class Carts(Replica):
    """What nobody has seen, nobody replaces."""

    family = "leaderless"
    promises = Promises(
        "concurrent writes stay side by side until a client has seen them",
        keeps_siblings=True,
        supersedes=True,
        durable=True,
        converges=True,
    )

    def start(self):
        self.versions = {}
        for key in self.disk:
            self.keep(key, list(self.disk[key]))
        self.set_timer("share", SHARE)

    def keep(self, key: str, versions: list[Version]):
        self.versions[key] = self.disk[key] = versions
        self.values[key] = [each.value for each in versions]

    def read(self, request: Request):
        """Answer with all siblings. The context comes back with the client's next write."""
        versions = self.versions.get(request.key, [])
        self.answer(request, self.values.get(request.key), context=seen(versions))

    def write(self, request: Request):
        versions = self.versions.get(request.key, [])
        number = seen(versions).get(self.me, 0) + 1
        new = Version(request.value, self.me, number, request.context or {})
        self.keep(request.key, merge(versions, [new]))
        self.answer(request)
        self.share(request.key)

    def share(self, key: str):
        for peer in self.peers:
            self.send(peer, Share(key, self.versions[key]))

    def ring(self, timer: str):
        self.set_timer("share", SHARE)
        for key in self.versions:
            self.share(key)

    def receive(self, sender: str, message: Share):
        versions = self.versions.get(message.key, [])
        merged = merge(versions, message.versions)
        if merged != versions:
            self.keep(message.key, merged)


def seen(versions: list[Version]) -> dict[str, int]:
    """Return what a client has seen when it has read these versions."""
    found = {}
    for each in versions:
        for replica, number in [*each.seen.items(), (each.replica, each.number)]:
            found[replica] = max(number, found.get(replica, 0))
    return found


def merge(mine: list[Version], others: list[Version]) -> list[Version]:
    """Return the versions of both that no other one has replaced."""
    found = {(each.replica, each.number): each for each in [*mine, *others]}
    return [
        each
        for (replica, number), each in sorted(found.items())
        if not any(other.seen.get(replica, 0) >= number for other in found.values())
    ]


backend = make(Carts)

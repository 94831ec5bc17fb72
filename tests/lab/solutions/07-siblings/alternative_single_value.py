"""Correct carts that store a key's only version as a Value, and not as a list."""

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

SHARE_INTERVAL = 100 * MS  # how often a replica sends all its versions to its peers
PREFIX = "versions of "  # on disk, before a key; other names are free for your own state


class Version(Record):
    """A value with its dotted version vector: the dot (`replica`, `number`) and `seen`."""

    value: Value
    replica: str  # the replica that accepted the write
    number: int  # that replica's counter of writes to this key: 1, 2, ...
    seen: dict[str, int]  # version vector: replica -> highest number that the client had seen


class Share(Record):
    """Replication message: all versions of this key that the sender stores."""

    key: str
    versions: list[Version]


class Carts(Replica):
    """A replica that keeps concurrent writes as siblings."""

    family = "leaderless"
    promises = Promises(
        "concurrent writes are kept as siblings until a client merges them",
        keeps_siblings=True,
        supersedes=True,
        durable=True,
        converges=True,
    )

    def start(self):
        self.versions = {}
        for name in self.disk:
            if name.startswith(PREFIX):
                self.save_versions(name.removeprefix(PREFIX), list(self.disk[name]))
        self.set_timer("share", SHARE_INTERVAL)

    def save_versions(self, key: str, versions: list[Version]):
        self.versions[key] = self.disk[PREFIX + key] = versions
        values = [version.value for version in versions]
        self.values[key] = values[0] if len(values) == 1 else values  # one value, or siblings

    def read(self, request: Request):
        """Return all siblings. The client sends the context back with its next write."""
        versions = self.versions.get(request.key, [])
        self.answer(request, self.values.get(request.key), context=sorted(seen(versions).items()))

    def write(self, request: Request):
        versions = self.versions.get(request.key, [])
        number = seen(versions).get(self.me, 0) + 1
        new = Version(request.value, self.me, number, dict(request.context or []))
        self.save_versions(request.key, merge(versions, [new]))
        self.answer(request)
        self.share(request.key)

    def share(self, key: str):
        for peer in self.peers:
            self.send(peer, Share(key, self.versions[key]))

    def on_timer(self, timer: str):
        self.set_timer("share", SHARE_INTERVAL)
        for key in self.versions:
            self.share(key)

    def receive(self, sender: str, message: Share):
        versions = self.versions.get(message.key, [])
        merged = merge(versions, message.versions)
        if merged != versions:
            self.save_versions(message.key, merged)


def seen(versions: list[Version]) -> dict[str, int]:
    """Return the version vector that covers these versions: the context of a read."""
    known = {}
    for version in versions:
        for replica, number in [*version.seen.items(), (version.replica, version.number)]:
            known[replica] = max(number, known.get(replica, 0))
    return known


def merge(mine: list[Version], others: list[Version]) -> list[Version]:
    """Return the versions from both lists that no other version supersedes."""
    known = {(version.replica, version.number): version for version in [*mine, *others]}
    return [
        version
        for (replica, number), version in sorted(known.items())
        if not any(other.seen.get(replica, 0) >= number for other in known.values())
    ]


backend = make(Carts)

"""Trees and rumours. Every replica takes any write, and the others hear of it later."""

from functools import cache
from hashlib import sha256

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

FEW = 3  # peers that are told of a write
COMPARE = 100 * MS  # between two comparisons with a peer
LEAVES = 16  # of the tree: 16 to 31. Above them 8 to 15, and so on up to the root, which is 1


class Rumour(Record):
    """Have you heard? This was written."""

    key: str
    value: Value


class Digest(Record):
    """All I have below this node of the tree comes to this."""

    node: int
    digest: str


class Values(Record):
    """This is all I have below this leaf of the tree."""

    leaf: int
    values: dict[str, Value]


@cache
def leaf_of(key: str) -> int:
    """Return the leaf that a key belongs to."""
    return LEAVES + sha256(key.encode()).digest()[0] % LEAVES


def digest_of(*parts: object) -> str:
    """Return a short text: the same for the same parts, and another one for others."""
    return sha256(repr(parts).encode()).hexdigest()[:8]


class Gossip(Replica):
    """Replicas tell each other what they have, and become equal."""

    family = "leaderless"
    promises = Promises("replicas become equal", durable=True, converges=True)

    def start(self):
        self.values = dict(self.disk)
        self.set_timer("compare", COMPARE)

    def keep(self, key: str, value: Value) -> bool:
        """Take a value; return False if it is no news."""
        held = self.values.get(key)
        if held is not None and (held.time_ns, held.writer) >= (value.time_ns, value.writer):
            return False
        self.values[key] = self.disk[key] = value
        return True

    def read(self, request: Request):
        self.answer(request, self.values.get(request.key))

    def write(self, request: Request):
        self.learn(request.key, request.value)
        self.answer(request)

    def learn(self, key: str, value: Value):
        """Take a value, and tell a few peers if it is news."""
        if self.keep(key, value):
            for peer in self.random.sample(self.peers, FEW):
                self.send(peer, Rumour(key, value))

    def below(self, leaf: int) -> dict[str, Value]:
        """Return all values of a leaf."""
        return {key: self.values[key] for key in sorted(self.values) if leaf_of(key) == leaf}

    def digest(self, node: int) -> str:
        """Return the digest of everything below a node of the tree."""
        if node >= LEAVES:
            return digest_of(self.below(node))
        return digest_of(self.digest(2 * node), self.digest(2 * node + 1))

    def ring(self, timer: str):
        self.set_timer("compare", COMPARE)
        self.send(self.random.choice(self.peers), Digest(1, self.digest(1)))

    def receive(self, sender: str, message: Record):
        match message:
            case Rumour():
                self.learn(message.key, message.value)
            case Digest() if message.digest != self.digest(message.node):
                if message.node >= LEAVES:
                    self.send(sender, Values(message.node, self.below(message.node)))
                    return
                for node in (2 * message.node, 2 * message.node + 1):
                    self.send(sender, Digest(node, self.digest(node)))
            case Values():
                for key, value in message.values.items():
                    self.keep(key, value)
                mine = self.below(message.leaf)
                if mine != message.values:
                    self.send(sender, Values(message.leaf, mine))


backend = make(Gossip)

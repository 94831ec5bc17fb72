"""A correct replica with incremental digests, which gossips every write that is new to it."""

from functools import cache
from hashlib import sha256

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

FANOUT = 3  # number of peers to which a replica gossips a new write
ANTI_ENTROPY_INTERVAL = 100 * MS  # time between two Merkle tree comparisons with a peer
LEAVES = 16  # tree nodes 16 to 31; their parents are 8 to 15, and so on up to the root, node 1


class Rumour(Record):
    """Gossip message that announces one write."""

    key: str
    value: Value


class Digest(Record):
    """Anti-entropy message: the sender's hash of all data below this node of the Merkle tree."""

    node: int
    digest: str


class Values(Record):
    """Anti-entropy message: all values that the sender stores in this leaf of the Merkle tree."""

    leaf: int
    values: dict[str, Value]


@cache
def leaf_of(key: str) -> int:
    """Return the leaf that a key belongs to."""
    return LEAVES + sha256(key.encode()).digest()[0] % LEAVES


def digest_of(*parts: object) -> str:
    """Return a short hash of `parts`."""
    return sha256(repr(parts).encode()).hexdigest()[:8]


class Gossip(Replica):
    """A replica that converges with its peers through gossip and anti-entropy."""

    family = "leaderless"
    promises = Promises("replicas converge", durable=True, converges=True)

    def start(self):
        self.values = dict(self.disk)  # so store nothing but values on disk
        self.tree = [0] * (2 * LEAVES)  # by node, the sum of the hashes below it
        for key, value in self.values.items():
            self.account(key, value, 1)
        self.set_timer("anti-entropy", ANTI_ENTROPY_INTERVAL)

    def account(self, key: str, value: Value, sign: int):
        term = sign * int(sha256(repr((key, value)).encode()).hexdigest(), 16)
        node = leaf_of(key)
        while node:
            self.tree[node] = (self.tree[node] + term) % 2**64
            node //= 2

    def store(self, key: str, value: Value) -> bool:
        """Store a value; return False if this replica already has it or a newer one."""
        stored = self.values.get(key)
        if stored is not None and (stored.time_ns, stored.writer) >= (value.time_ns, value.writer):
            return False
        if stored is not None:
            self.account(key, stored, -1)
        self.account(key, value, 1)
        self.values[key] = self.disk[key] = value
        return True

    def read(self, request: Request):
        self.answer(request, self.values.get(request.key))

    def write(self, request: Request):
        self.store_and_gossip(request.key, request.value)
        self.answer(request)

    def store_and_gossip(self, key: str, value: Value):
        """Store a value, and gossip it to a few peers if it is new."""
        if self.store(key, value):
            for peer in self.random.sample(self.peers, FANOUT):
                self.send(peer, Rumour(key, value))

    def leaf_values(self, leaf: int) -> dict[str, Value]:
        """Return all values in a leaf of the Merkle tree."""
        return {key: self.values[key] for key in sorted(self.values) if leaf_of(key) == leaf}

    def digest(self, node: int) -> str:
        """Return the hash of all data below a node of the Merkle tree."""
        return f"{self.tree[node]:x}"

    def on_timer(self, timer: str):
        self.set_timer("anti-entropy", ANTI_ENTROPY_INTERVAL)
        self.send(self.random.choice(self.peers), Digest(1, self.digest(1)))

    def receive(self, sender: str, message: Record):
        match message:
            case Rumour():
                self.store_and_gossip(message.key, message.value)
            case Digest() if message.digest != self.digest(message.node):
                if message.node >= LEAVES:
                    self.send(sender, Values(message.node, self.leaf_values(message.node)))
                    return
                for node in (2 * message.node, 2 * message.node + 1):
                    self.send(sender, Digest(node, self.digest(node)))
            case Values():
                for key, value in message.values.items():
                    self.store_and_gossip(key, value)  # any new write becomes a rumour
                mine = self.leaf_values(message.leaf)
                if mine != message.values:
                    self.send(sender, Values(message.leaf, mine))


backend = make(Gossip)

"""A correct primary that confirms each read with a round of messages instead of its lease.

It sends a write before it saves it, and a backup honours a lease for 20 ms longer.
"""

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

HEARTBEAT = 50 * MS  # interval between the primary's Copy messages when there are no writes
LEASE = 300 * MS  # after a Copy, a backup rejects other candidates for this long


class State(Record):
    """A replica's complete state. The state with the higher `version` is newer."""

    epoch: int  # the epoch of the primary that created this state
    number: int  # the sequence number of the last write
    values: dict[str, Value]

    @property
    def version(self) -> tuple[int, int]:
        return self.epoch, self.number


class Copy(Record):
    """Replication message and heartbeat: the complete state of the primary of this epoch."""

    epoch: int
    state: State
    sent_ns: int


class Copied(Record):
    """Acknowledges all writes up to `number` and renews the lease; echoes the Copy's `sent_ns`."""

    epoch: int
    number: int
    sent_ns: int


class TakeOver(Record):
    """A candidate asks to become the primary of this epoch (like Raft's RequestVote)."""

    epoch: int


class Follow(Record):
    """Reply to TakeOver: the sender votes for the candidate and sends its own state."""

    epoch: int
    state: State


class Primary(Replica):
    """A replica that is the primary or one of its backups."""

    promises = Promises(
        "an acknowledged write survives the crash of its primary",
        one_order=True,
        durable=True,
        fresh=True,
        converges=True,
        has_leader=True,
    )

    def start(self):
        self.epoch = self.disk.get("epoch", 0)
        self.state = self.disk.get("state", State(0, 0, {}))
        self.values = dict(self.state.values)
        self.heard_ns = self.now_ns  # it may have heard from a primary just before it stopped
        self.waiting = []
        self.become("follower", self.epoch)
        self.reset_failover_timer()

    def reset_failover_timer(self):
        """Restart the timer after which this replica suspects the primary and takes over."""
        self.set_timer("failover", LEASE + self.random.randint(50, 350) * MS)

    def enter_epoch(self, epoch: int, role: str, primary: str = ""):
        """Start an epoch, and reset all state that belongs to the previous one."""
        self.epoch = self.disk["epoch"] = epoch
        self.waiting = []  # requests, each with the write that must first reach a majority
        self.copied = {self.me: 0}  # replica -> the last write that it has
        self.leases = {self.me: 0}  # replica -> send time of the last Copy that it acknowledged
        self.followers = {self.me}
        self.become(role, epoch, primary)
        self.stop_timer("heartbeat")
        self.reset_failover_timer()

    def save_state(self, state: State):
        self.state = self.disk["state"] = state
        self.values = dict(state.values)

    def on_timer(self, timer: str):
        if timer == "heartbeat":
            self.replicate()
            return
        # Each epoch belongs to one replica, so an epoch never has two primaries.
        epoch = self.epoch + 1
        while self.members[epoch % len(self.members)] != self.me:
            epoch += 1
        self.enter_epoch(epoch, "candidate")
        for peer in self.peers:
            self.send(peer, TakeOver(epoch))

    def receive(self, sender: str, message: Record):
        if message.epoch < self.epoch:
            return
        match message:
            case TakeOver() if message.epoch > self.epoch:
                if self.now_ns < self.heard_ns + LEASE + 20 * MS:
                    return
                self.enter_epoch(message.epoch, "follower")
                self.send(sender, Follow(self.epoch, self.state))
            case Follow() if self.role == "candidate":
                self.followers.add(sender)
                if message.state.version > self.state.version:
                    self.save_state(message.state)
                if self.is_majority(self.followers):
                    self.become("leader", self.epoch, self.me)
                    self.stop_timer("failover")
                    self.save_state(State(self.epoch, 1, self.values))
                    self.replicate()
            case Copy():
                if message.epoch > self.epoch:
                    self.enter_epoch(message.epoch, "follower", sender)
                self.become("follower", self.epoch, sender)
                self.heard_ns = self.now_ns
                self.reset_failover_timer()
                if message.state.version > self.state.version:
                    self.save_state(message.state)
                self.send(sender, Copied(self.epoch, self.state.number, message.sent_ns))
            case Copied() if self.role == "leader":
                self.copied[sender] = max(message.number, self.copied.get(sender, 0))
                self.leases[sender] = max(message.sent_ns, self.leases.get(sender, 0))
                self.answer_pending()

    def is_majority(self, replicas) -> bool:
        return len(replicas) > len(self.members) // 2

    def replicate(self):
        """Send the complete state to all backups."""
        self.set_timer("heartbeat", HEARTBEAT)
        self.copied[self.me], self.leases[self.me] = self.state.number, self.now_ns
        for peer in self.peers:
            self.send(peer, Copy(self.epoch, self.state, self.now_ns))

    def write(self, request: Request):
        if self.role != "leader":
            self.refuse(request)
            return
        values = {**self.values, request.key: request.value}
        self.state = State(self.epoch, self.state.number + 1, values)
        self.waiting.append((self.state.number, self.now_ns, request, None))
        self.replicate()
        self.save_state(self.state)

    def read(self, request: Request):
        if self.role != "leader":
            self.refuse(request)
            return
        self.waiting.append((self.state.number, self.now_ns, request, self.values.get(request.key)))

    def answer_pending(self):
        """Answer the requests for which a majority has acknowledged a Copy that is not older."""
        pending = []
        for number, since_ns, request, value in self.waiting:
            have = [node for node, last in self.copied.items() if last >= number]
            if self.is_majority([node for node in have if self.leases[node] >= since_ns]):
                self.answer(request, value)
            else:
                pending.append((number, since_ns, request, value))
        self.waiting = pending


backend = make(Primary)

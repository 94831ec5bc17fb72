"""A correct primary whose backups time their leases with a timer, which is safe when it is late.

Its reads use the last replicated state. A read never waits for a later write, and is refused
without a lease. A write needs no lease.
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
        self.state = self.disk.get("state", State(0, 0, {}))
        self.values = dict(self.state.values)
        self.enter_epoch(self.disk.get("epoch", 0), "follower")
        self.grant_lease()

    def grant_lease(self):
        self.is_bound = True
        self.set_timer("bound", LEASE)

    def enter_epoch(self, epoch: int, role: str):
        self.epoch = self.disk["epoch"] = epoch
        self.followers = {}  # replica -> its state
        self.confirmed = dict.fromkeys(self.peers, 0)
        self.leases = dict.fromkeys(self.peers, 0)  # when each ends
        self.proposals = {}  # number -> the values of that state, and the write that led to it
        self.replicated = None  # the values of the last state that is on a majority
        self.become(role, epoch)
        self.stop_timer("heartbeat")
        self.reset_failover_timer()

    def reset_failover_timer(self):
        self.set_timer("failover", LEASE + self.random.randint(50, 350) * MS)

    def save_state(self, state: State):
        self.state = self.disk["state"] = state
        self.values = dict(state.values)

    def take_over(self):
        epoch = self.epoch + 1
        while self.members[epoch % len(self.members)] != self.me:
            epoch += 1
        self.enter_epoch(epoch, "candidate")
        for peer in self.peers:
            self.send(peer, TakeOver(epoch))

    def replicate(self):
        self.set_timer("heartbeat", HEARTBEAT)
        for peer in self.peers:
            self.send(peer, Copy(self.epoch, self.state, self.now_ns))

    def on_timer(self, timer: str):
        if timer == "heartbeat":
            self.replicate()
        elif timer == "failover":
            self.take_over()
        else:
            self.is_bound = False

    def receive(self, sender: str, message: Record):
        if isinstance(message, TakeOver):
            if message.epoch > self.epoch and not self.is_bound:
                self.enter_epoch(message.epoch, "follower")
                self.send(sender, Follow(self.epoch, self.state))
        elif isinstance(message, Copy):
            if message.epoch >= self.epoch:
                self.on_copy(sender, message)
        elif message.epoch == self.epoch and isinstance(message, Copied):
            if self.role == "leader":
                self.on_copied(sender, message)
        elif message.epoch == self.epoch and self.role == "candidate":
            self.followers[sender] = message.state
            if len(self.followers) == 2:
                states = [self.state, *self.followers.values()]
                self.become("leader", self.epoch, self.me)
                self.stop_timer("failover")
                self.propose(1, max(states, key=lambda state: state.version).values, None)

    def on_copy(self, primary, copy):
        if copy.epoch > self.epoch:
            self.enter_epoch(copy.epoch, "follower")
        self.become("follower", self.epoch, primary)
        self.grant_lease()
        self.reset_failover_timer()
        if copy.state.version > self.state.version:
            self.save_state(copy.state)
        self.send(primary, Copied(self.epoch, copy.state.number, copy.sent_ns))

    def on_copied(self, backup, copied):
        self.leases[backup] = max(self.leases[backup], copied.sent_ns + LEASE)
        self.confirmed[backup] = max(self.confirmed[backup], copied.number)
        on_majority = sorted(self.confirmed.values())[-2]
        for number in [number for number in self.proposals if number <= on_majority]:
            self.replicated, request = self.proposals.pop(number)
            if request is not None:
                self.answer(request)

    def propose(self, number, values, request):
        self.save_state(State(self.epoch, number, values))
        self.proposals[number] = values, request
        self.replicate()

    def write(self, request: Request):
        if self.role == "leader":
            self.propose(self.state.number + 1, self.values | {request.key: request.value}, request)
        else:
            self.refuse(request)

    def read(self, request: Request):
        has_lease = self.now_ns < sorted(self.leases.values())[-2]
        if self.role == "leader" and has_lease and self.replicated is not None:
            self.answer(request, self.replicated.get(request.key))
        else:
            self.refuse(request)


backend = make(Primary)

"""A primary with backups. Epochs and leases see to it that there is only one."""

from replication.promises import Promises
from replication.replica import MS, Record, Replica, Request, Value, make

BEAT = 50 * MS  # between two copies from the primary, if nobody writes
LEASE = 300 * MS  # for so long a backup follows nobody else after it has heard from its primary


class State(Record):
    """Everything that a replica holds. Of two states the one with the higher version is newer."""

    epoch: int  # of the primary that made it
    number: int  # of its last write
    values: dict[str, Value]

    @property
    def version(self) -> tuple[int, int]:
        return self.epoch, self.number


class Copy(Record):
    """I am the primary of this epoch, and this is all I have."""

    epoch: int
    state: State
    sent_ns: int


class Copied(Record):
    """I have all writes up to this number. ``sent_ns`` is that of the copy."""

    epoch: int
    number: int
    sent_ns: int


class TakeOver(Record):
    """I want to be the primary of this epoch."""

    epoch: int


class Follow(Record):
    """You are my primary now. This is what I have."""

    epoch: int
    state: State


class Primary(Replica):
    """One primary, and backups that have what it acknowledged."""

    promises = Promises(
        "an acknowledged write outlives its primary",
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
        self.listen()

    def listen(self):
        """Take over if nobody is heard for a while."""
        self.set_timer("silence", LEASE + self.random.randint(50, 350) * MS)

    def enter(self, epoch: int, role: str, primary: str = ""):
        """Begin an epoch, and forget what belonged to the one before."""
        self.epoch = self.disk["epoch"] = epoch
        self.waiting = []  # requests, with the write that has to be on a majority before the answer
        self.copied = {self.me: 0}  # replica -> the last write that it has
        self.leases = {self.me: 0}  # replica -> when the last copy was sent that it has answered
        self.followers = {self.me}
        self.become(role, epoch, primary)
        self.stop_timer("beat")
        self.listen()

    def keep(self, state: State):
        self.state = self.disk["state"] = state
        self.values = dict(state.values)

    def ring(self, timer: str):
        if timer == "beat":
            self.copy()
            return
        # Each epoch belongs to one replica, so no two can be the primary of the same one.
        epoch = self.epoch + 1
        while self.members[epoch % len(self.members)] != self.me:
            epoch += 1
        self.enter(epoch, "candidate")
        for peer in self.peers:
            self.send(peer, TakeOver(epoch))

    def receive(self, sender: str, message: Record):
        if message.epoch < self.epoch:
            return
        match message:
            case TakeOver() if message.epoch > self.epoch:
                if self.now_ns < self.heard_ns + LEASE:
                    return
                self.enter(message.epoch, "follower")
                self.send(sender, Follow(self.epoch, self.state))
            case Follow() if self.role == "candidate":
                self.followers.add(sender)
                if message.state.version > self.state.version:
                    self.keep(message.state)
                if self.is_majority(self.followers):
                    self.become("leader", self.epoch, self.me)
                    self.stop_timer("silence")
                    self.keep(State(self.epoch, 1, self.values))
                    self.copy()
            case Copy():
                if message.epoch > self.epoch:
                    self.enter(message.epoch, "follower", sender)
                self.become("follower", self.epoch, sender)
                self.heard_ns = self.now_ns
                self.listen()
                if message.state.version > self.state.version:
                    self.keep(message.state)
                self.send(sender, Copied(self.epoch, self.state.number, message.sent_ns))
            case Copied() if self.role == "leader":
                self.copied[sender] = max(message.number, self.copied.get(sender, 0))
                self.leases[sender] = max(message.sent_ns, self.leases.get(sender, 0))
                self.answer_all()

    def is_majority(self, replicas) -> bool:
        return len(replicas) > len(self.members) // 2

    def copy(self):
        """Send everything to the backups."""
        self.set_timer("beat", BEAT)
        self.copied[self.me], self.leases[self.me] = self.state.number, self.now_ns
        for peer in self.peers:
            self.send(peer, Copy(self.epoch, self.state, self.now_ns))

    def write(self, request: Request):
        if self.role != "leader":
            self.refuse(request)
            return
        values = {**self.values, request.key: request.value}
        self.keep(State(self.epoch, self.state.number + 1, values))
        self.waiting.append((self.state.number, request, None))
        self.copy()

    def read(self, request: Request):
        if self.role != "leader":
            self.refuse(request)
            return
        self.waiting.append((self.state.number, request, self.values.get(request.key)))
        self.answer_all()

    def answer_all(self):
        """Answer what rests on writes that a majority has, while the lease lasts."""
        leased = [each for each, sent_ns in self.leases.items() if self.now_ns < sent_ns + LEASE]
        if not self.is_majority(leased):
            return
        still = []
        for number, request, value in self.waiting:
            have = [each for each, last in self.copied.items() if last >= number]
            if self.is_majority(have):
                self.answer(request, value, counted=have)
            else:
                still.append((number, request, value))
        self.waiting = still


backend = make(Primary)

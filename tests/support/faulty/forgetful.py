"""A protocol that keeps its data only in memory, and reports nothing about it."""

from replication.replica import Record, Replica, Value, make


class Share(Record):
    key: str
    value: Value


class Forgetful(Replica):
    """Acknowledges locally, and the latest timestamp wins."""

    family = "leaderless"

    def write(self, request):
        self.receive(self.me, Share(request.key, request.value))
        for peer in self.peers:
            self.send(peer, Share(request.key, request.value))
        self.answer(request)

    def read(self, request):
        self.answer(request, self.values.get(request.key))

    def receive(self, sender, message):
        held = self.values.get(message.key)
        if held is None or held.time_ns < message.value.time_ns:
            self.values[message.key] = message.value


backend = make(Forgetful)

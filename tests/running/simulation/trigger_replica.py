"""A ``Replica`` that copies each write to all nodes, for faults that name its messages."""

from replication.replica import Record, Replica, Value, make


class Store(Record):
    key: str
    value: Value


class Broadcast(Replica):
    family = "leaderless"

    def start(self):
        self.become("replica")

    def read(self, request):
        self.answer(request, self.values.get(request.key))

    def write(self, request):
        self.values[request.key] = request.value
        for peer in self.peers:
            self.send(peer, Store(request.key, request.value))
        self.answer(request)

    def receive(self, sender, message):
        self.values[message.key] = message.value


backend = make(Broadcast)

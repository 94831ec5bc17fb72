"""A link with a bandwidth fault delivers what a TCP connection would."""

import pytest

from replication.node.link_faults import QUEUE_BYTES_MAX
from replication.plan.hardware import NetworkSettings
from replication.plan.model import LinkRule
from replication.protocol import SECOND_NS
from replication.running.simulation.loop import Timeline
from replication.running.simulation.network import Network
from replication.v1 import storage_pb2

LIMIT = LinkRule("n1", "n2", bytes_per_s=100_000)


class LimitedLink:
    def __init__(self, *sizes):
        self.timeline = Timeline()
        self.network = Network(self.timeline, NetworkSettings(), seed=1)
        self.network.set_rules([LIMIT])
        self.link = self.network.create_link("n1", "n2", self._receive)
        self._arrivals = []
        self.send(*sizes)

    def _receive(self, frame):
        for message in frame[1]:
            self._arrivals.append((len(message.value), round(self.timeline.now_ns / SECOND_NS)))

    def send(self, *sizes):
        self.link.waiting += [storage_pb2.Version(value=bytes(size)) for size in sizes]
        self.link.flush()

    def arrivals_until(self, seconds):
        """Return each message's size, and its arrival time in whole seconds."""
        self.timeline.run(seconds * SECOND_NS)
        return self._arrivals


def test_messages_of_any_size_arrive_in_order_at_the_rate_of_the_link():
    link = LimitedLink(1_000_000, 10, 300_000)
    assert link.arrivals_until(20) == [(1_000_000, 10), (10, 10), (300_000, 13)]
    assert link.network.affected_message_counts("throttled", [("n1", "n2")]) == {("n1", "n2"): 3}


def test_only_a_full_queue_drops_a_message():
    third = QUEUE_BYTES_MAX // 3
    link = LimitedLink(third, third, third, 10)
    assert [size for size, _ in link.arrivals_until(200)] == [third, third, 10]
    assert link.network.totals().dropped == 1


@pytest.mark.parametrize(
    ("rules", "arrivals"),
    [
        ([], [(1_000_000, 1), (2_000_000, 1)]),
        ([LinkRule("n1", "n2", bytes_per_s=1_000_000)], [(1_000_000, 1), (2_000_000, 3)]),
        ([LIMIT, LinkRule("n1", "n2", loss=1)], []),
    ],
)
def test_waiting_messages_follow_a_change_of_the_fault(rules, arrivals):
    link = LimitedLink(1_000_000, 2_000_000)
    assert link.arrivals_until(1) == []
    link.network.set_rules(rules)
    assert link.arrivals_until(40) == arrivals


def test_the_queue_of_a_crashed_sender_delays_nothing():
    link = LimitedLink(1_000_000)
    link.link.reset()
    link.send(10)
    assert link.arrivals_until(20) == [(10, 0)]

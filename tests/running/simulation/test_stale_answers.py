"""The network redelivers an old answer when, and only when, a request's number recurs."""

from dataclasses import dataclass, field

from replication.plan.hardware import NetworkSettings, ProcessorSettings, SimulationSettings
from replication.protocol import MILLISECOND_NS as MS
from replication.protocol import Send
from replication.running.simulation.stale_answers import ANSWER_WINDOW, REDELIVERIES_MAX
from replication.running.simulation.world import ClusterSpec, World
from replication.v1 import storage_pb2
from tests.support.harness.scripted_core import NoSettings, ScriptedCore, scripted_backend


@dataclass
class Asker(ScriptedCore):
    """n1 sends each put's sequence number to n2, which answers with a count of its answers."""

    answers: list[int] = field(default_factory=list)

    def submit(self, now, request_id, request):
        return [Send("n2", request.body.write_id)]

    def receive(self, now, sender, message):
        self.answers.append(message.sequence)
        answer = storage_pb2.WriteId(sequence=len(self.answers))
        return [Send(sender, answer)] if sender == "n1" else []


def start(**network):
    spec = ClusterSpec(scripted_backend(Asker), NoSettings(), ("n1", "n2"))
    processor = ProcessorSettings(reconnect_ns=0, start_ns=MS, start_jitter_ns=0)
    world = World(spec, SimulationSettings(NetworkSettings(**network), processor=processor), 1)
    world.start()
    world.timeline.run(10 * MS)
    return world


def ask(world, *numbers):
    """Send the requests one after another; return the answers that n1 gets to the last."""
    for number in numbers:
        world.nodes["n1"].core.answers.clear()
        write_id = storage_pb2.WriteId(client_id="c", sequence=number)
        world.call("c", "n1", storage_pb2.PutRequest(key="k", write_id=write_id), MS, print)
        world.timeline.run(world.now_ns + 10 * MS)
    return world.nodes["n1"].core.answers


def restart(world):
    world.nodes["n1"].kill()
    world.launch("n1", lambda: None)
    world.timeline.run(world.now_ns + 10 * MS)


def test_a_number_from_before_a_restart_gets_its_old_answer_first():
    world = start(stale_answers=1)
    ask(world, 7, 8)
    restart(world)
    assert ask(world, 9) == [3]
    assert ask(world, 8) == [2, 3, 4]


def test_a_number_from_an_earlier_transfer_gets_its_old_answer_first():
    world = start(stale_answers=1)
    ask(world, *range(1, 11))
    assert ask(world, 2) == [*range(2, 2 + ANSWER_WINDOW), 11]


def test_a_number_in_constant_use_gets_only_new_answers():
    assert ask(start(stale_answers=1), *[7] * 10) == [10]


def test_redeliveries_end():
    numbers = [*range(1, 11)] * (2 + REDELIVERIES_MAX // 10)
    assert ask(start(stale_answers=1), *numbers) == [len(numbers)]


def test_a_late_link_connects_at_its_time_or_at_a_restart():
    world = start(late_link_ns=25 * MS)
    assert ask(world, 1, 2) == []
    assert ask(world, 3) == [1]
    world = start(late_link_ns=1000 * MS)
    restart(world)
    assert ask(world, 1) == [1]

"""Checks the printed events of a trace against a recording of every message and state of its run.

It parses the sentences of a terminal summary, and shares no code with ``replication.analysis``. It
does not read the nodes' events either, from which the trace is selected.
"""

import re
from collections import defaultdict, deque
from copy import deepcopy
from itertools import pairwise

from leaderless.dynamo.merkle import child_nodes
from replication.errors import NotLeader
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.running.simulation.recording import Recorder
from replication.v1 import event_pb2, storage_pb2

# Times are rounded to milliseconds, and a message leaves shortly after the step that sends it.
SLACK_NS = 800_000
MILLISECOND_NS = 1_000_000
BEFORE_NS, AFTER_NS = 200_000_000, 20_000_000  # every node takes a step in the longer time
UNITS_NS = {"ns": 1, "µs": 1e3, "ms": 1e6, "s": 1e9}
NODE = r"n\d+"
SENTENCES = []


def printed_events(summary):
    """Return (seconds, sentence) for each event in the text of a summary."""
    found = re.findall(r"^(-?\d+\.\d{3}) s  +(.+(?:\n {9,}\S.*)*)", summary, re.MULTILINE)
    return [(float(seconds), " ".join(sentence.split())) for seconds, sentence in found]


def nodes_in(text):
    return re.findall(rf"\b{NODE}\b", text or "")


def name_of(write_id):
    return f"{write_id.client_id}:{write_id.sequence}"


def sentence(pattern):
    """Register a method as the check of the sentences that match ``pattern``."""
    pattern = pattern.replace("NODES", rf"({NODE}(?:(?:, | and ){NODE})*)")
    pattern = pattern.replace("NODE", f"({NODE})").replace("VALUE", r'(?:value )?([A-Z]|"\w+")')

    def register(check):
        SENTENCES.append((re.compile(pattern), check))
        return check

    return register


class _ObservedSteps(deque):
    """The steps of a recorder. Appending one samples the state that the previous one left."""

    def __init__(self, recording):
        super().__init__()
        self.recording, self.core = recording, None

    def append(self, step):
        self.sample()
        super().append(step)
        self.core = self.recording.recorder.cores[step.node].core

    def sample(self):
        if self:
            self.recording.sample(self[-1], self.core)


class _RequestRecorder(Recorder):
    """A recorder that also lists the clients' requests, including those that no node received."""

    def __init__(self, until_ns):
        super().__init__(until_ns=until_ns)
        self.client_requests = []
        self.departures_ns = {}  # by message; one may wait for a disk write after its step

    def on_peer_messages(self, sender, receiver, messages, at_ns):
        super().on_peer_messages(sender, receiver, messages, at_ns)
        for body in messages:
            self.departures_ns[self.find_delivered(receiver, body)] = self.now_ns()

    def on_client_request(self, client, node, body, at_ns):
        super().on_client_request(client, node, body, at_ns)
        self.client_requests.append(self.find_delivered(node, body))


class Recording:
    """A replay of ``history`` up to the last of the printed ``events``, with all of its steps.

    It also has the states that the events speak of, from shortly before each event.
    """

    def __init__(self, plan, history, events):
        self.history = history
        self.times_ns = [history.load_start_ns + seconds * 1e9 for seconds, _ in events]
        until_ns = round(self.times_ns[-1]) + AFTER_NS
        text = " ".join(words for _, words in events)
        self.keys = set(re.findall(r"\b(?:k\d{4}|cart)\b", text))
        self.partitions = [int(number) for number in re.findall(r"key range (\d+)", text)]
        self.needs_status = "leader" in text or "suspects that n" in text
        self.statuses = defaultdict(list)  # by node: (time, status)
        self.versions = defaultdict(list)  # by node and key: (time, versions by write id)
        self.trees = defaultdict(list)  # by node: (step, the named Merkle tree)
        self.owners = {}
        self.recorder = _RequestRecorder(until_ns)
        self.steps = self.recorder.steps = _ObservedSteps(self)
        replay = simulate(plan, Family(history.family), recorder=self.recorder, closely=True)
        completed = [
            [op for op in each.operations if op.complete_ns and op.complete_ns < until_ns]
            for each in (history, replay.history)
        ]
        assert completed[0] == completed[1]
        self.steps.sample()
        self.messages = [message for step in self.steps for message in step.sent]

    def sample(self, step, core):
        if not any(-AFTER_NS < at_ns - step.at_ns < BEFORE_NS for at_ns in self.times_ns):
            return
        if self.needs_status:
            self.statuses[step.node].append((step.at_ns, core.status()))
        dynamo = getattr(core, "_node", None) if hasattr(core, "_handoff") else None
        for key in self.keys:
            if dynamo is not None:
                stores = dynamo.replica, dynamo.fallback_store
                versions = [v for store in stores for v in store.siblings(key).versions.values()]
                self.owners[key] = set(dynamo.ring.targets(key).recipients)
            elif "multi_leader" in type(core).__module__:
                versions = [v for each in core.contents() if each.key == key for v in each.versions]
            else:
                continue
            stored = {name_of(version.write_id): version for version in versions}
            self.versions[step.node, key].append((step.at_ns, stored))
        for partition in self.partitions:
            if any(message.body.HasField("anti_entropy") for message in step.sent):
                tree = deepcopy(core._anti_entropy._forest.tree(partition))
                self.trees[step.node].append((step, tree))


def _equal_subtree_sizes(tree, parent, peer_hashes):
    """Return the number of keys below each child of ``parent`` that has the peer's hash."""
    children = zip(child_nodes(parent), tree.child_digests(parent), peer_hashes, strict=True)
    return [len([*tree.keys_below(child)]) for child, own, other in children if own == other != 0]


def check_events(recording, events):
    """Raise AssertionError unless each of the (seconds, sentence) pairs is true of the run."""
    assert events == sorted(events, key=lambda event: event[0])
    checker = _Checker(recording)
    for seconds, words in events:
        checker.at_ns = recording.history.load_start_ns + round(seconds * 1e9)
        matches = [(check, m) for pattern, check in SENTENCES if (m := pattern.fullmatch(words))]
        assert len(matches) == 1, f"no check for: {words}"
        [(check, match)] = matches
        try:
            check(checker, *match.groups())
        except AssertionError as error:
            raise AssertionError(f"{seconds} s: {words}") from error


class _Checker:
    def __init__(self, recording):
        self.run, self.history = recording, recording.history
        self.at_ns = 0
        self.known = {}  # what earlier sentences have said
        self.writes = {}  # by the name of the value: the write's key and id

    # What the recording shows.

    def agree(self, name, value):
        """Assert that all sentences mean the same node by ``name``."""
        assert self.known.setdefault(name, value) == value

    def is_now(self, at_ns):
        return at_ns is not None and abs(at_ns - self.at_ns) <= SLACK_NS

    def steps_now(self, node):
        return [step for step in self.run.steps if step.node == node and self.is_now(step.at_ns)]

    def sent_now(self, node, field):
        sent = (message for step in self.steps_now(node) for message in step.sent)
        return [message for message in sent if message.body.HasField(field)]

    def around(self, states, default=None):
        """Return the state before now, and the state afterwards."""
        before = [state for at_ns, state in states if at_ns < self.at_ns - SLACK_NS]
        after = [state for at_ns, state in states if at_ns <= self.at_ns + SLACK_NS]
        return before[-1] if before else default, after[-1] if after else default

    def has_stored(self, node, value):
        """Return whether a node had the write before now, and whether it has it afterwards."""
        key, write_id = self.writes[value]
        return [write_id in each for each in self.around(self.run.versions[node, key], {})]

    def requests(self, client, kind):
        received = ((step, step.received) for step in self.run.steps if step.received)
        return [
            (step, message)
            for step, message in received
            if isinstance(message.body, kind) and client in (None, message.sender)
        ]

    def answers_now(self, kind):
        """Return the responses that reach their clients now."""
        answers = (answer for step in self.run.steps for answer in step.answers)
        return [
            a for a in answers if isinstance(a.body, kind) and any(map(self.is_now, a.arrivals))
        ]

    def request_of(self, answer, kind):
        earlier = [m for _, m in self.requests(answer.receiver, kind) if m.left_ns < answer.left_ns]
        return earlier[-1]

    def first_answer(self, request):
        answers = (answer for step in self.run.steps for answer in step.answers)
        return next(
            a for a in answers if a.receiver == request.sender and a.left_ns > request.left_ns
        )

    def fault_now(self, kind):
        faults = [f for f in self.history.faults if self.is_now(f.injected_ns)]
        assert [fault.kind for fault in faults] == [kind]
        return faults[0]

    def check_quorum(self, answer, text):
        """Assert that ``text`` names the replicas whose replies the coordinator had counted."""
        served = answer.body.served
        assert sorted(nodes_in(text)) == sorted(replica.node for replica in served.replicas)
        fallbacks = nodes_in(text.lower().partition("fallback")[2])
        key = self.known["key"]
        assert set(fallbacks) == set(nodes_in(text)) - self.run.owners[key]
        if size := re.search(r"\(([RW]) = (\d+)\)", text):
            assert int(size[2]) == len(served.replicas)

    def check_result(self, answer, text):
        returned = {name_of(version.write_id) for version in answer.body.versions}
        present, *absent = re.split(r" instead of |, but not ", text)
        named = {self.writes[value][1] for value in re.findall(r'\b[A-Z]\b|"\w+"', present)}
        assert named <= returned
        assert returned.isdisjoint(self.writes[v][1] for v in re.findall(r"[A-Z]", "".join(absent)))
        count = re.search(r"(\d+) (?:older|other) values|(an older|another) value", present)
        assert len(returned - named) == (int(count[1] or 1) if count else 0)
        if "older" in present:
            sent_ns = {
                name_of(message.body.write_id): message.left_ns
                for _, message in self.requests(None, storage_pb2.PutRequest)
            }
            assert all(sent_ns[each] < sent_ns[self.writes["A"][1]] for each in returned)

    # Faults.

    @sentence(r"NODE crashes( and loses its disk)?\.")
    def crash(self, node, is_wiped):
        assert self.fault_now("wipe" if is_wiped else "kill").nodes == [node]
        later = [s for s in self.run.steps if s.node == node and s.at_ns > self.at_ns + SLACK_NS]
        assert not later or later[0].is_startup

    @sentence(r"NODE restarts( with an empty disk)?\.")
    def restart(self, node, is_empty):
        assert any(step.is_startup for step in self.steps_now(node))
        for key in self.run.keys if is_empty else ():
            states = self.run.versions[node, key]
            assert next(state for at_ns, state in states if self.is_now(at_ns)) == {}

    @sentence(r"A network partition separates NODES from NODES\.")
    def partition(self, one, other):
        fault = self.fault_now("partition")
        sides = self.known["sides"] = set(nodes_in(one)), set(nodes_in(other))
        assert sorted([*nodes_in(one), *nodes_in(other)]) == sorted(self.history.nodes)
        during = [
            message
            for message in self.run.messages
            if self.at_ns + SLACK_NS < message.left_ns < fault.healed_ns - 5 * MILLISECOND_NS
        ]
        crossing = [m for m in during if (m.sender in sides[0]) != (m.receiver in sides[0])]
        assert crossing
        assert not any(at_ns < fault.healed_ns for m in crossing for at_ns in m.arrivals)

    @sentence(r"The partition heals\.")
    def healing(self):
        assert any(f.kind == "partition" and self.is_now(f.healed_ns) for f in self.history.faults)

    @sentence(r"A fault (begins|ends): (.+)\.")
    def fault(self, verb, words):
        faults = [fault for fault in self.history.faults if fault.words == words]
        assert any(self.is_now(f.injected_ns if verb == "begins" else f.healed_ns) for f in faults)

    # Requests.

    def sent_request(self, client, kind, key, coordinator):
        requests = [m for _, m in self.requests(client, kind) if self.is_now(m.left_ns)]
        requests = [request for request in requests if request.body.key == key]
        assert requests
        assert self.first_answer(requests[0]).body.served.node == coordinator
        self.agree("key", key)
        return requests[0]

    @sentence(
        r"Client (\S+) writes VALUE to the key (\w+)(?:, through the coordinator| at the leader) "
        r"NODE\.(?: The key's N = (\d+) replicas are NODES\.)?"
    )
    def write(self, client, value, key, node, count, replicas):
        request = self.sent_request(client, storage_pb2.PutRequest, key, node)
        self.writes[value] = key, name_of(request.body.write_id)
        self.known["coordinator"] = node
        assert len(value) == 1 or request.body.value.decode() == value.strip('"')
        if replicas:
            assert sorted(nodes_in(replicas)) == sorted(self.run.owners[key])
            assert int(count) == len(self.run.owners[key])
        assert self.known.get("suspecting", node) == node

    def acknowledgement(self, node, value):
        for answer in self.answers_now(storage_pb2.PutResponse):
            write_id = name_of(self.request_of(answer, storage_pb2.PutRequest).body.write_id)
            if (answer.body.served.node, write_id) == (node, self.writes[value][1]):
                return answer
        raise AssertionError("no such acknowledgement")

    @sentence(r"NODE acknowledges VALUE to (\S+)\.")
    def acknowledged(self, node, value, client):
        assert self.acknowledgement(node, value).receiver == client

    @sentence(r"(.+) ha(?:s|ve) stored VALUE, so NODE acknowledges the write\.")
    def stored(self, quorum, value, node):
        self.check_quorum(self.acknowledgement(node, value), quorum)
        key, write_id = self.writes[value]
        for replica in nodes_in(quorum):
            states = self.run.versions[replica, key]
            assert any(write_id in state for at_ns, state in states if at_ns <= self.at_ns)

    @sentence(
        r"(?:Client (\S+)|After the workload, a client) reads (\w+)"
        r"( from all its replicas)?, through the coordinator NODE\."
    )
    def read(self, client, key, is_of_all, node):
        self.known["read"] = self.sent_request(client, storage_pb2.GetRequest, key, node)
        if is_of_all:
            served = self.first_answer(self.known["read"]).body.served
            assert {replica.node for replica in served.replicas} == self.run.owners[key]
        assert client or self.at_ns > self.history.load_end_ns

    @sentence(r"(.+) ha(?:s|ve) answered, so NODE returns (.+)\.")
    def answered(self, quorum, node, result):
        answer = self.first_answer(self.known["read"])
        assert answer in self.answers_now(storage_pb2.GetResponse)
        assert answer.body.served.node == node
        self.check_quorum(answer, quorum)
        self.check_result(answer, result)

    @sentence(r"(?:Client (\S+)|After the workload, a client) reads (\w+) at NODE, and gets (.+)\.")
    def read_later(self, client, key, node, result):
        answers = [
            answer
            for answer in self.answers_now(storage_pb2.GetResponse)
            if answer.body.served.node == node and client in (None, answer.receiver)
            if self.request_of(answer, storage_pb2.GetRequest).body.key == key
        ]
        assert answers
        self.check_result(answers[0], result)

    # Elections.

    @sentence(r"NODE receives the last heartbeat that the leader NODE has sent to it\.")
    def heartbeat(self, node, leader):
        self.agree("new", node)
        self.agree("old", leader)
        assert any(s.received and s.received.sender == leader for s in self.steps_now(node))
        assert self.around(self.run.statuses[leader])[1].role == event_pb2.ROLE_LEADER
        self.known["heard_ns"] = self.at_ns

    @sentence(r"NODE's election timeout expires, after ([\d.]+) (\w+) without a heartbeat\.")
    def timeout(self, node, amount, unit):
        self.agree("new", node)
        before, after = self.around(self.run.statuses[node])
        assert before.role == event_pb2.ROLE_FOLLOWER != after.role
        heard_ns = max(
            step.at_ns
            for step in self.run.steps
            if step.node == node and step.at_ns < self.at_ns
            if step.received and step.received.sender == self.known["old"]
        )
        assert abs(heard_ns - self.known["heard_ns"]) <= SLACK_NS
        silence_ns = float(amount) * UNITS_NS[unit]
        assert abs(self.at_ns - heard_ns - silence_ns) <= 2 * SLACK_NS + silence_ns / 200

    @sentence(
        r"(After a successful trial vote \(pre-vote\), )?NODE becomes a candidate for term (\d+), "
        r"and asks for votes\."
    )
    def candidate(self, had_pre_vote, node, term):
        self.agree("new", node)
        asked = [m.body for step in self.steps_now(node) for m in step.sent]
        if self.history.backend == "primary_backup":
            assert any(body.HasField("ask_failover") for body in asked)
            return
        votes = [body.request_vote for body in asked if body.HasField("request_vote")]
        assert any((vote.campaign_term, vote.pre_vote) == (int(term), False) for vote in votes)
        earlier = (m.body.request_vote for m in self.run.messages if m.sender == node)
        assert bool(had_pre_vote) == any(
            v.pre_vote and v.campaign_term == int(term) for v in earlier
        )

    @sentence(
        r"NODES votes? for NODE\.(?: With its own, it has a majority: (\d+) of (\d+) votes\.)?"
    )
    def votes(self, voters, node, count, total):
        self.agree("new", node)
        field = (
            "failover_vote" if self.history.backend == "primary_backup" else "request_vote_result"
        )
        granted = {
            message.sender: message.left_ns
            for message in self.run.messages
            if message.receiver == node and message.left_ns <= self.at_ns + SLACK_NS
            if (vote := getattr(message.body, field)).granted
            and not getattr(vote, "pre_vote", False)
        }
        assert set(nodes_in(voters)) <= granted.keys()
        assert self.is_now(max(granted[voter] for voter in nodes_in(voters)))
        if count:
            assert (int(count), int(total)) == (len(nodes_in(voters)) + 1, len(self.history.nodes))

    @sentence(r"NODE becomes the leader of term (\d+), in place of NODE\.")
    def elected(self, node, term, old):
        self.agree("new", node)
        self.agree("old", old)
        before, after = self.around(self.run.statuses[node])
        assert before.role != after.role == event_pb2.ROLE_LEADER
        assert after.term == int(term)
        leaders = [
            (status.term, name)
            for name, statuses in self.run.statuses.items()
            for _, status in statuses
            if status.role == event_pb2.ROLE_LEADER and status.term < int(term)
        ]
        assert max(leaders)[1] == old

    @sentence(
        r"Client (\S+) had sent its write of VALUE to NODE\. Nodes that were not the leader "
        r"have refused it (?:once|(\d+) times), "
        r"and the client now sends it to the new leader NODE\."
    )
    def redirected(self, client, value, first, count, node):
        puts = [
            message
            for message in self.run.recorder.client_requests
            if message.sender == client and isinstance(message.body, storage_pb2.PutRequest)
        ]
        resent = [m for m in puts if self.is_now(m.left_ns) and m.receiver == node]
        assert resent
        attempts = [m for m in puts if m.body.write_id == resent[0].body.write_id]
        assert attempts[0].receiver == first
        refusals = [
            answer
            for step in self.run.steps
            for answer in step.answers
            if answer.receiver == client and isinstance(answer.body, NotLeader) and answer.arrivals
            if attempts[0].left_ns < answer.left_ns < attempts[-1].left_ns
        ]
        assert len(refusals) == int(count or 1)
        self.writes[value] = resent[0].body.key, name_of(resent[0].body.write_id)

    @sentence(r"The old leader NODE learns of term (\d+), and follows NODE\.")
    def rejoined(self, node, term, leader):
        self.agree("old", node)
        before, after = self.around(self.run.statuses[node])
        assert before.leader != after.leader == leader
        assert (after.role, after.term) == (event_pb2.ROLE_FOLLOWER, int(term))

    # Split brain.

    @sentence(
        r"The leader NODE gives up waiting for its followers, "
        r"and switches to asynchronous replication\."
    )
    def went_alone(self, node):
        self.agree("old", node)
        released = [a.body for step in self.steps_now(node) for a in step.answers]
        indexes = [b.served.log_index for b in released if isinstance(b, storage_pb2.PutResponse)]
        before, after = self.around(self.run.statuses[node])
        matched = sorted((peer.match_index for peer in after.peers), reverse=True)
        assert before.commit_index <= matched[1] < max([after.commit_index, *indexes])

    @sentence(
        r"(?:The new leader NODE|NODE still acts as the leader of term (\d+), and) acknowledges a "
        r"write of VALUE to the key (\w+)\."
    )
    def leader_acknowledged(self, new, old, term, value, key):
        self.agree(*(("new", new) if new else ("old", old)))
        for answer in self.answers_now(storage_pb2.PutResponse):
            put = self.request_of(answer, storage_pb2.PutRequest).body
            if (answer.sender, put.key) == (new or old, key):
                assert new or answer.body.served.term == int(term)
                self.writes[value] = key, name_of(put.write_id)
                self.known[value] = answer.body.served.log_index
                return
        raise AssertionError("no such acknowledgement")

    @sentence(r"NODE discards (\d+) log entr\w+ that the new leader lacks, including VALUE\.")
    def truncated(self, node, count, value):
        self.agree("old", node)
        before, _ = self.around(self.run.statuses[node])
        kept = before.last_index - int(count)
        assert kept < self.known[value] <= before.last_index
        received = [step.received.body for step in self.steps_now(node) if step.received]
        assert any(
            body.replicate.records and body.replicate.prev_index <= kept for body in received
        )

    # Hinted handoff.

    @sentence(r"NODE suspects that NODE is down\.")
    def suspected(self, node, peer):
        self.known["suspecting"] = node
        before, after = (
            {each.node for each in status.peers if each.alive}
            for status in self.around(self.run.statuses[node])
        )
        assert peer in before - after

    @sentence(
        r"NODE is not a replica of the key, but stores VALUE as a fallback node, with a hint that "
        r"it is meant for NODE\."
    )
    def fallback_hint(self, node, value, target):
        self.agree("holder", node)
        self.known["hinted_ns"] = self.at_ns
        assert self.has_stored(node, value) == [False, True]
        assert node not in self.run.owners[self.known["key"]]
        received = [step.received.body for step in self.steps_now(node) if step.received]
        batches = [body.batch for body in received if hasattr(body, "batch")]
        assert any(store.hint_for == target for batch in batches for store in batch.stores)

    @sentence(r"NODE stores a hint, which reminds it to send VALUE to NODE later\.")
    def replica_hint(self, node, value, target):
        self.agree("holder", node)
        self.agree("target", target)
        self.known["hinted_ns"] = self.at_ns
        assert self.has_stored(node, value) == [False, True]
        assert self.has_stored(target, value) == [False, False]

    @sentence(
        r"NODE can reach NODE, and (?:hands the hinted write over to it|(has now) handed over the "
        r"latest values of all the keys for which it had hints)\."
    )
    def handed_over(self, node, target, is_last_of_many):
        self.agree("holder", node)
        self.agree("target", target)
        keys = {
            store.number: store.key
            for message in self.run.messages
            if (message.sender, message.receiver) == (node, target)
            for store in message.body.batch.stores
        }
        confirmed = [
            (step.at_ns, keys.get(number))
            for step in self.run.steps
            if step.node == node and step.received and step.received.sender == target
            for number in step.received.body.batch.stored
            if self.known["hinted_ns"] < step.at_ns <= self.at_ns + SLACK_NS
        ]
        now = [key for at_ns, key in confirmed if self.is_now(at_ns)]
        assert now
        if is_last_of_many:
            assert self.known["key"] in [key for _, key in confirmed]
        else:
            assert self.known["key"] in now
            assert self.has_stored(target, next(iter(self.writes)))[1]

    @sentence(
        r"At the end, NODES ha(?:s|ve) VALUE"
        r"(?:, so no replica is out of date|, but NODES still lacks? it)\."
    )
    def final_state(self, holders, value, lacking):
        assert self.is_now(self.history.samples[-1].time_ns)
        actual = {node for node in self.history.nodes if self.has_stored(node, value)[1]}
        assert set(nodes_in(holders)) == actual
        assert set(nodes_in(lacking)) == self.run.owners[self.known["key"]] - actual

    # Merkle trees.

    @sentence(
        r"NODE misses a write of (\w+)\. NODE stores no hint, because it has not heard from NODE "
        r"for longer than the hint window\."
    )
    def no_hint(self, target, key, node, silent):
        self.agree("key", key)
        assert silent == target
        self.agree("target", target)
        stores = (store for m in self.sent_now(node, "batch") for store in m.body.batch.stores)
        assert any(store.key == key for store in stores)
        assert not self.steps_now(target)
        heard_ns = max(
            step.at_ns
            for step in self.run.steps
            if step.node == node and step.at_ns < self.at_ns
            if step.received and step.received.sender == target
        )
        assert self.at_ns - heard_ns > self.history.settings["hint_window_ns"]

    @sentence(
        r"(?:NODES compare their Merkle trees of key range \d+\. The hash of the root|Level (\d): "
        r"(?:the hash of a (?:child|leaf)|NODE skips (\d+) \w+ \((\d+) keys?\) with equal "
        r"hashes\. Another hash)) differs \((\w+) on NODE, (\w+) on NODE\), so NODE sends "
        r"(?:its (\d+) child hashes|the hashes of its keys)\."
    )
    def hashes(self, pair, level, skipper, subtrees, keys, *comparison):
        one_hash, one, other_hash, other, node, count = comparison
        assert skipper in (None, node)
        printed = {one: one_hash, other: other_hash}
        assert node in printed
        assert one_hash != other_hash
        self.agree("pair", set(nodes_in(pair) or printed))
        assert printed.keys() == self.known["pair"]
        [peer] = printed.keys() - {node}
        parent = self.known.get("tree_node")
        assert int(level or 0) == self.known.get("level", -1) + 1
        for step, tree in self.run.trees[node]:
            own = tree._nodes
            sent = [m for m in step.sent if self.is_now(self.run.recorder.departures_ns.get(m))]
            bodies = [message.body.anti_entropy for message in sent if message.receiver == peer]
            parts = [
                (r, r.node) for b in bodies for r in b.ranges if len(r.digests) == int(count or 0)
            ]
            parts += [(k, k.leaf) for b in bodies for k in b.keys if count is None]
            earlier = [t._nodes for each, t in self.run.trees[peer] if each.at_ns < step.at_ns]
            for part, place in parts:
                is_next = place == 0 if parent is None else (place - 1) // 8 == parent
                if (
                    is_next
                    and [part.partition] == self.run.partitions
                    and f"{own[place]:016x}".startswith(printed[node])
                    and any(f"{h[place]:016x}".startswith(printed[peer]) for h in earlier[-3:])
                ):
                    if parent is not None:
                        sizes = _equal_subtree_sizes(tree, parent, self.known["part"].digests)
                        assert (len(sizes), sum(sizes)) == (int(subtrees or 0), int(keys or 0))
                    self.known |= {"tree_node": place, "level": int(level or 0), "part": part}
                    return
        raise AssertionError("no such comparison")

    def synced_keys(self, node, steps, peer=None):
        received = (step.received for step in steps if step.node == node and step.received)
        bodies = (m.body for m in received if peer in (None, m.sender) and m.sender[0] == "n")
        return {sync.key for body in bodies for sync in body.anti_entropy.syncs if sync.siblings}

    @sentence(
        r"In that leaf, the key (\w+) differs, so NODE sends it to NODE"
        r"(?:, in one batch with (.+))?\."
    )
    def keys_sent(self, key, peer, node, others):
        self.agree("key", key)
        self.agree("target", node)
        assert key in self.known["part"].keys
        keys = {key, *re.findall(r"k\d+", others or "")}
        sent = self.synced_keys(node, self.steps_now(node), peer)
        more = re.search(r"(\d+) more", others or "")
        assert keys <= sent
        assert len(sent) >= len(keys) + (int(more[1]) if more else 0)
        for each in keys:
            before, after = self.around(self.run.versions[node, each], {})
            assert before.keys() != after.keys()

    @sentence(r"By now, anti-entropy has repaired (\d+) keys on NODE\.")
    def repaired(self, count, node):
        self.agree("target", node)
        assert self.synced_keys(node, self.steps_now(node))
        earlier = [step for step in self.run.steps if step.at_ns <= self.at_ns + SLACK_NS]
        counted = self.history.counters[node]["merkle_keys_synced"]
        assert int(count) == min(len(self.synced_keys(node, earlier)), counted)

    # Gossip.

    def gossip(self, step):
        body = step.received.body if step.received else None
        return body.gossip.updates if hasattr(body, "gossip") else ()

    @sentence(r"NODE gets no answer to a probe of NODE, and suspects that it is down\.")
    def probe_missed(self, node, peer):
        self.agree("origin", peer)
        probes = [
            message
            for message in self.run.messages
            if (message.sender, message.receiver) == (node, peer) and message.body.gossip.ping
            if message.left_ns < self.at_ns - SLACK_NS
        ]
        assert probes
        timeout_ns = self.history.settings["probe_ns"]
        assert abs(self.at_ns - probes[-1].left_ns - timeout_ns) < timeout_ns / 2
        assert any(step.received is None for step in self.steps_now(node))
        steps = (s for s in self.run.steps if s.node == node and s.at_ns < self.at_ns - SLACK_NS)
        bodies = (s.received.body for s in steps if s.received and s.received.sender == peer)
        assert probes[-1].body.gossip.ping not in {body.gossip.ack for body in bodies}

    @sentence(
        r'NODE hears of the suspicion, and starts the update "NODE is alive"\. 1 of (\d+) nodes '
        r"knows it\."
    )
    def announced(self, node, subject, total):
        self.agree("origin", node)
        assert (subject, int(total)) == (node, len(self.history.nodes))
        heard = [
            (step.at_ns, update.incarnation)
            for step in self.steps_now(node)
            for update in self.gossip(step)
            if update.node == node and update.state > 1
        ]
        assert heard
        self.known["begun_ns"], suspected = min(heard, key=lambda pair: (-pair[1], pair[0]))
        self.known["incarnation"] = suspected + 1

    @sentence(r"After round (\d+), (?:all (\d+)|(\d+) of \d+) nodes knows? it\.")
    def round_ended(self, number, everyone, count):
        origin = self.known["origin"]
        end_ns = self.known["begun_ns"] + int(number) * self.history.settings["probe_ns"]
        assert self.is_now(end_ns)
        informed = {
            step.node
            for step in self.run.steps
            if step.at_ns <= end_ns
            for update in self.gossip(step)
            if update.node == origin and update.incarnation >= self.known["incarnation"]
        }
        assert len(informed | {origin}) == int(everyone or count)
        assert bool(everyone) == (int(everyone or count) == len(self.history.nodes))

    # Conflicts.

    def replicated_now(self, node, own, other):
        """Assert that ``node`` gets the other leader's write now, and return its versions then."""
        key = self.writes[own][0]
        states = self.run.versions[node, key]
        changes = [
            (before, after)
            for (_, before), (at_ns, after) in pairwise(states)
            if self.is_now(at_ns) and self.writes[own][1] in before
            if self.writes[other][1] in after.keys() - before.keys()
        ]
        assert changes
        request = next(
            message
            for _, message in self.requests(None, storage_pb2.PutRequest)
            if name_of(message.body.write_id) == self.writes[own][1]
        )
        assert request.receiver == node
        return changes[0]

    @sentence(
        r"VALUE is replicated to NODE, which has VALUE\. The timestamp of \1 is ([\d.]+) (\w+) "
        r"later, so \2 keeps \1 and discards \3 \(last-write-wins\)\."
    )
    def discarded(self, winner, node, loser, amount, unit):
        before, after = self.replicated_now(node, loser, winner)
        assert [*after] == [self.writes[winner][1]]
        lead_ns = (
            after[self.writes[winner][1]].timestamp_ns - before[self.writes[loser][1]].timestamp_ns
        )
        assert abs(float(amount) * UNITS_NS[unit] - lead_ns) <= lead_ns / 100

    @sentence(
        r"NODE now has both VALUE and VALUE\. Neither replaces the other, so it keeps both as "
        r"siblings\."
    )
    def kept_both(self, node, own, other):
        _, after = self.replicated_now(node, own, other)
        assert self.writes[own][1] in after

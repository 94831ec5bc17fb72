"""The rate of the public client relative to a bare stub, and the load generator's CPU time.

    uv run python -m tests.benchmarks.client_rate [--earlier CHECKOUT]

One caller alternates puts and gets on three real nodes. The stub calls the leader, or else one
replica, and passes contexts like the client. Both take short turns, and each round has a new
cluster, because no two have the same speed.

With ``--earlier``, an installed checkout of another commit, the client of each commit calls that
commit's nodes, which do not sync, in alternating turns. Then the load generators of both commits
execute the same workload against a cluster that answers at once.
"""

import argparse
import asyncio
import statistics
import subprocess
import sys
import tempfile
import time
import uuid
from contextlib import ExitStack, contextmanager
from pathlib import Path

import grpc

import replication
from replication.addons.service.state import list_states
from replication.v1 import storage_pb2, storage_pb2_grpc
from tests.benchmarks.rounds import ROUNDS, describe_rounds, format_rounds
from tests.support.harness.shell import cluster

PAIRS = 60  # of a put and a get, in one turn
VALUE = bytes(100)

# These programs use only what earlier commits have too.
CALLER = f"""
import sys, time, uuid
import replication

with replication.connect(sys.argv[1], timeout_s=30) as store:
    for _ in sys.stdin:
        key, start = uuid.uuid4().hex, time.perf_counter()
        for _ in range({PAIRS}):
            store.put(key, {VALUE!r})
            store.get(key)
        print(2 * {PAIRS} / (time.perf_counter() - start), flush=True)
"""
LOAD = """
import asyncio, sys, time
from collections import deque
from itertools import islice
from types import SimpleNamespace as Object
from replication.backends.registry import load_backend
from replication.history import Phase
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.runner import load
from replication.v1 import storage_pb2 as pb

async def main(family):
    closed = ['workload.arrival={kind="closed"}', "workload.clients=20"]
    plan = make_plan(load_scenario("steady", [*closed, "workload.mix={get=0.5,put=0.5}"]), 1)
    choice = plan.backends[family]
    promises = load_backend(choice.path).promises(choice.settings, len(plan.nodes))
    answers = {pb.GetRequest: pb.GetResponse(), pb.PutRequest: pb.PutResponse()}
    sent = deque()
    driver = load.LoadDriver(Object(
        clock=Object(now_ns=time.monotonic_ns, at=lambda *_: None),
        connect=lambda _, sink: Object(submit=lambda attempt: not sent.append((sink, attempt))),
    ))
    work = [
        (session, islice(plan.operations(session.client.name, family), 1000))
        for session in load.workload_sessions(plan, family, promises)
    ]
    running = asyncio.create_task(driver.run(work, load.LoadWindow(0, None, Phase.LOAD)))
    await asyncio.sleep(0)
    with load.garbage_collector_disabled():
        seconds = []
        while sent:
            start = time.process_time()
            for _ in range(200):
                sink, attempt = sent.popleft()
                sink.on_result(attempt, answers[type(attempt.request)])
            seconds.append((time.process_time() - start) / 200)
        # The lower decile, because a shared machine only ever adds time.
        print(sorted(seconds)[len(seconds) // 10])
    await running

asyncio.run(main(Family(sys.argv[1])))
"""


def stub_calls(stub, key):
    context = b""
    for sequence in range(1, PAIRS + 1):
        write_id = storage_pb2.WriteId(client_id=key, sequence=sequence)
        put = storage_pb2.PutRequest(key=key, value=VALUE, context=context, write_id=write_id)
        yield stub.Put(put, timeout=5)
        context = (yield stub.Get(storage_pb2.GetRequest(key=key), timeout=5)).context


def store_calls(store, key):
    for _ in range(PAIRS):
        yield store.put(key, VALUE)
        yield store.get(key)


async def rate(calls, is_async):
    start, result = time.perf_counter(), None
    for _ in range(2 * PAIRS):
        result = await calls.send(result) if is_async else calls.send(result)
    return 2 * PAIRS / (time.perf_counter() - start)


async def relative_rate(store, channel, turns):
    """Return the median ratio of the client's rate to that of a bare stub."""
    stub = storage_pb2_grpc.StorageServiceStub(channel)
    is_async = isinstance(channel, grpc.aio.Channel)
    bare, ours = [], []
    for _ in range(turns):
        bare.append(await rate(stub_calls(stub, uuid.uuid4().hex), is_async))
        ours.append(await rate(store_calls(store, uuid.uuid4().hex), is_async))
    return statistics.median(a / b for a, b in zip(ours, bare, strict=True))


def ratio(values, references):
    low, median, high = statistics.quantiles(a / b for a, b in zip(values, references, strict=True))
    return f"{median:.2f} (quartiles {low:.2f} to {high:.2f})"


async def measure_client(endpoints, turns):
    """Return the client's relative rate with threads, and that with asyncio."""
    with replication.connect(endpoints.values()) as store:
        address = endpoints[store.put("first", VALUE).response.served.node]
        with grpc.insecure_channel(address) as channel:
            with_threads = await relative_rate(store, channel, turns)
    async with (
        replication.connect_async(address) as store,
        grpc.aio.insecure_channel(address) as channel,
    ):
        return with_threads, await relative_rate(store, channel, turns)


def print_relative_rates(systems, turns):
    print("| system | client / stub, with threads | with asyncio |\n|---|---:|---:|")
    for system in systems:
        rounds = []
        for _ in range(ROUNDS):
            with tempfile.TemporaryDirectory() as folder, cluster(Path(folder), system) as shell:
                (state,) = list_states(shell.folder / "up")
                rounds.append(asyncio.run(measure_client(state.endpoints, turns)))
        cells = [format_rounds(ratios, ".2f") for ratios in zip(*rounds, strict=True)]
        print(f"| {system} | {' | '.join(cells)} |", flush=True)
    print("", describe_rounds(ROUNDS), "", sep="\n")


@contextmanager
def caller_of_own_cluster(python, system):
    """Start a cluster and a client with ``python``; yield a function that measures one turn."""
    with tempfile.TemporaryDirectory() as folder:
        command = [python, "-P", "-m", "replication"]
        up = [*command, "up", system, "--nodes=3", "--sync=off", "--out", folder]
        subprocess.run(up, check=True, stdout=subprocess.DEVNULL)
        try:
            (state,) = list_states(Path(folder, "up"))
            client = [python, "-P", "-c", CALLER, state.endpoints["n1"]]
            with subprocess.Popen(client, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as caller:

                def measure_turn():
                    caller.stdin.write(b"\n")
                    caller.stdin.flush()
                    return float(caller.stdout.readline())

                measure_turn()  # the first turn opens the connections
                yield measure_turn
        finally:
            subprocess.run([*command, "down", "--out", folder], stdout=subprocess.DEVNULL)


def compare_with_earlier(earlier, system, turns):
    before, now = [], []
    for _ in range(ROUNDS):
        with ExitStack() as stack:
            sides = [
                (stack.enter_context(caller_of_own_cluster(python, system)), rates)
                for python, rates in ((earlier / ".venv/bin/python", before), (sys.executable, now))
            ]
            for _ in range(turns):
                sides.reverse()
                for measure_turn, rates in sides:
                    rates.append(measure_turn())
    label = f"{system}, one caller"
    print(f"{label:16} {ratio(now, before)} of the earlier {statistics.median(before):.0f}/s")


def measure_load_generator(earlier, family):
    before, now = [], []
    for _ in range(7):
        for python, seconds in (earlier / ".venv/bin/python", before), (sys.executable, now):
            seconds.append(float(subprocess.check_output([python, "-P", "-c", LOAD, family])))
    microseconds = 1e6 * statistics.median(before)
    print(f"load, {family:10} {ratio(now, before)} of {microseconds:.1f} µs per operation")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--turns", type=int, default=10, help="of each round")
    parser.add_argument("--systems", nargs="*", default=["raft", "dynamo", "epaxos"])
    parser.add_argument("--earlier", type=Path, metavar="CHECKOUT")
    options = parser.parse_args()
    print_relative_rates(options.systems, options.turns)
    if options.earlier:
        for system in options.systems:
            compare_with_earlier(options.earlier, system, options.turns)
        for family in "leader", "leaderless":
            measure_load_generator(options.earlier, family)


if __name__ == "__main__":
    main()

"""Measures round trips between two network namespaces, n1 and n2.

``python namespaces.py FOLDER RULES...`` must run with the right to create namespaces. Each of
RULES is a list of faults on the link from n1 to n2 in JSON. For each it prints the round trips in
milliseconds, and how many packets were dropped and delayed on that link meanwhile.
"""

import asyncio
import json
import sys
from pathlib import Path
from typing import Any

from replication.addons.engines.commands import run_subprocess
from replication.addons.engines.sandbox.namespaces import NamespaceNetwork
from replication.plan.model import LinkRule

PORT = 7
TRIPS = 40
EFFECTS = ("dropped", "delayed")
ECHO = """
import socket, sys
sock = socket.socket(type=socket.SOCK_DGRAM)
sock.bind((sys.argv[1], int(sys.argv[2])))
print(flush=True)
while True:
    data, caller = sock.recvfrom(100)
    sock.sendto(data, caller)
"""
CALL = """
import socket, sys, time
sock = socket.socket(type=socket.SOCK_DGRAM)
sock.settimeout(0.5)
for trip in range(int(sys.argv[3])):
    begin = time.monotonic()
    sock.sendto(b"%d" % trip, (sys.argv[1], int(sys.argv[2])))
    try:
        while sock.recv(100) != b"%d" % trip:
            pass
    except TimeoutError:
        break
    print(1000 * (time.monotonic() - begin))
"""


async def measure(folder: Path, cases: list[list[dict[str, Any]]]) -> None:
    network = NamespaceNetwork(["n1", "n2"], folder)
    await network.start()
    address = (network.address("n2"), str(PORT))
    echo = await asyncio.create_subprocess_exec(
        *(*network.command_prefix("n2"), sys.executable, "-c", ECHO, *address),
        stdout=asyncio.subprocess.PIPE,
    )
    assert echo.stdout is not None
    await echo.stdout.readline()
    call = (*network.command_prefix("n1"), sys.executable, "-c", CALL, *address, str(TRIPS))
    link = "n1", "n2"
    for faults in cases:
        before = {
            effect: (await network.affected_message_counts(effect, [link]))[link]
            for effect in EFFECTS
        }
        await network.set_rules([LinkRule(*link, **fault) for fault in faults])
        trips = [float(trip) for trip in (await run_subprocess(*call)).stdout.split()]
        after = {
            effect: (await network.affected_message_counts(effect, [link]))[link]
            for effect in EFFECTS
        }
        print(
            json.dumps(
                {"ms": trips} | {effect: after[effect] - before[effect] for effect in EFFECTS}
            )
        )
    echo.kill()
    await echo.wait()
    await network.stop()


if __name__ == "__main__":
    asyncio.run(measure(Path(sys.argv[1]), [json.loads(rules) for rules in sys.argv[2:]]))

"""Two machines of ``engines.network``, and how long a packet takes from n1 to n2 and back.

``python machines.py FOLDER RULES...`` runs where machines can be made (``network.APART``). Each of
RULES is a list of faults on the link from n1 to n2 in JSON. For each it prints the round trips in
milliseconds, and how many packets were dropped and delayed on that link meanwhile.
"""

import asyncio
import json
import sys
from pathlib import Path
from typing import Any

from replication.engines.commands import run_to_end
from replication.engines.sandbox.namespaces import Network
from replication.plan.model import LinkRule

PORT = 7
TRIPS = 40
VERBS = ("dropped", "delayed")
ECHO = """
import socket, sys
own = socket.socket(type=socket.SOCK_DGRAM)
own.bind((sys.argv[1], int(sys.argv[2])))
print(flush=True)
while True:
    data, caller = own.recvfrom(100)
    own.sendto(data, caller)
"""
CALL = """
import socket, sys, time
own = socket.socket(type=socket.SOCK_DGRAM)
own.settimeout(0.5)
for each in range(int(sys.argv[3])):
    begin = time.monotonic()
    own.sendto(b"%d" % each, (sys.argv[1], int(sys.argv[2])))
    try:
        while own.recv(100) != b"%d" % each:
            pass
    except TimeoutError:
        break
    print(1000 * (time.monotonic() - begin))
"""


async def measure(folder: Path, cases: list[list[dict[str, Any]]]) -> None:
    network = Network(["n1", "n2"], folder)
    await network.start()
    place = (network.address("n2"), str(PORT))
    echo = await asyncio.create_subprocess_exec(
        *(*network.entrance("n2"), sys.executable, "-c", ECHO, *place),
        stdout=asyncio.subprocess.PIPE,
    )
    assert echo.stdout is not None
    await echo.stdout.readline()
    call = (*network.entrance("n1"), sys.executable, "-c", CALL, *place, str(TRIPS))
    link = "n1", "n2"
    for faults in cases:
        before = {verb: (await network.struck(verb, [link]))[link] for verb in VERBS}
        await network.set_rules([LinkRule(*link, **each) for each in faults])
        trips = [float(each) for each in (await run_to_end(*call)).printed.split()]
        after = {verb: (await network.struck(verb, [link]))[link] for verb in VERBS}
        print(json.dumps({"ms": trips} | {verb: after[verb] - before[verb] for verb in VERBS}))
    echo.kill()
    await echo.wait()
    await network.stop()


if __name__ == "__main__":
    asyncio.run(measure(Path(sys.argv[1]), [json.loads(each) for each in sys.argv[2:]]))

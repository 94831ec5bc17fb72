"""Writes at a constant rate and at QUORUM, with the default policies of Cassandra's Python driver.

``drivers.py`` runs it. Its arguments and its output are those of ``etcd_writer/main.go``.
"""

import os
import sys
import time

from cassandra import ConsistencyLevel
from cassandra.cluster import Cluster

from leaderless.databases.cassandra_tables import STORE


def report(result: object, start_ns: int, acknowledged: str) -> None:
    line = f"{start_ns} {time.time_ns() - start_ns} {acknowledged}\n"
    os.write(sys.stdout.fileno(), line.encode())


def main() -> None:
    interval_s, timeout_s = 1 / int(sys.argv[1]), float(sys.argv[2])
    endpoints = [endpoint.split(":") for endpoint in sys.argv[3:]]
    cluster = Cluster([host for host, _ in endpoints], port=int(endpoints[0][1]))
    session = cluster.connect(wait_for_all_pools=True)
    insert = session.prepare(STORE.insert)
    insert.consistency_level = ConsistencyLevel.QUORUM
    while True:
        start_ns = time.time_ns()
        future = session.execute_async(insert, [f"driver-{start_ns}", "v"], timeout=timeout_s)
        future.add_callback(report, start_ns, "true")
        future.add_errback(report, start_ns, "false")
        time.sleep(interval_s - time.monotonic() % interval_s)


if __name__ == "__main__":
    main()

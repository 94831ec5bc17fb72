"""Measures how busy the nodes are if an open loop offers more requests than are served.

Requests also queue up if there are too few clients, or during a fault. So only the CPU use of the
nodes before the first fault shows whether the cluster is saturated.
"""

from replication.errors import Overloaded
from replication.history import History, Operation
from replication.protocol import MILLISECOND_NS, SECOND_NS
from replication.running.runner.load import LoadDriver
from replication.running.runner.load_metering import increases, read_usage
from replication.system import ResourceUsage, System

PERIOD_NS_MIN = 200 * MILLISECOND_NS
MARGIN_NS = 50 * MILLISECOND_NS  # in which the nodes can answer before the first fault
HELD_UP_FRACTION_MAX = 0.01  # of the requests


async def measure_overload(
    system: System, driver: LoadDriver, history: History, before: ResourceUsage
) -> float | None:
    """Return the part of its CPU that the busiest node used from the reading ``before`` on.

    Returns None if the system does not report it, or if hardly any request waited for its client or
    was shed. The nodes of such a healthy run are not asked. If the first fault comes too early, the
    measurement lasts until the next one or the end of the load.
    """
    starts_ns = [history.load_start_ns + fault.start_ns for fault in history.schedule]
    later_ns = [at_ns for at_ns in starts_ns if at_ns >= history.load_start_ns + PERIOD_NS_MIN]
    sent_before, recorded_before = driver.sent, len(driver.operations)
    await driver.clock.sleep_until(min([*later_ns, history.load_end_ns]) - MARGIN_NS)
    shed = sum(map(_may_have_been_shed, driver.operations[recorded_before:]))
    if shed + len(driver.queue_times_ns) <= HELD_UP_FRACTION_MAX * (driver.sent - sent_before):
        return None
    after = await read_usage(system)
    seconds = (driver.clock.now_ns() - history.load_start_ns) / SECOND_NS
    cpu_s = dict(increases(before.node_cpu_s, after.node_cpu_s))
    if not cpu_s or seconds <= 0:
        return None
    return round(min(max(cpu_s.values()) / seconds / after.node_cores, 1), 3)


def _may_have_been_shed(operation: Operation) -> bool:
    """Return whether a node shed an operation, or its client had to repeat it."""
    return operation.error == Overloaded.__name__ or operation.attempts > 1 + operation.redirects

"""Draws faults that are injected at random times."""

from random import Random

from replication.experiments.fuzz.sampling import (
    Tables,
    choose,
    floor_to_ms,
    format_whole_ms,
    random_int_between,
)
from replication.plan.fault_kinds import FaultKind, fault_spec
from replication.plan.schema.simulation import SWARM_CLOCK_PRESETS, SWARM_DISK_PRESETS, SwarmLimits
from replication.plan.units import parse_duration_ns
from replication.protocol import MILLISECOND_NS

JOINS_MAX = 2
LEAVES_MAX = 1  # leaves two of three members
REPLACE = "replace"
REPLACED_FRACTION = 0.25  # fraction of seeds that replace a node; only one, since its disk is lost
CHANGES_MAX = {"join": JOINS_MAX, "leave": LEAVES_MAX}
MACHINE_KINDS = ("wipe", *SWARM_CLOCK_PRESETS, *SWARM_DISK_PRESETS)  # no bias towards the leader
WIPE_GAP_NS = 500 * MILLISECOND_NS  # between wipes: a wiped node first has to get its data back


def add_random_faults(
    drawn: Tables, limits: SwarmLimits, nodes: int, run_duration_ns: int, rng: Random
) -> None:
    """Add random faults, within ``limits``, to the fault list of the scenario ``drawn``."""
    timed = [(parse_duration_ns(fault["at"]), fault) for fault in drawn["fault"]]
    wipe_ends_ns = (
        at_ns + parse_duration_ns(fault["for"])
        for at_ns, fault in timed
        if fault_spec(fault["kind"]).loses_data and "for" in fault
    )
    wiped_until_ns = max(wipe_ends_ns, default=-WIPE_GAP_NS)
    kinds = [kind for kind in limits.fault_kinds if kind != REPLACE]
    for _ in range(random_int_between(rng, limits.faults) if kinds else 0):
        at_ns = floor_to_ms(int(rng.random() * run_duration_ns * 0.9))
        length_ns = floor_to_ms(random_int_between(rng, limits.fault_length))
        until_ns = min(at_ns + length_ns, run_duration_ns)
        kind = kinds[int(rng.random() * len(kinds))]
        length = format_whole_ms(until_ns - at_ns)
        table: Tables = {"kind": kind, "at": format_whole_ms(at_ns), "for": length}
        if kind in MACHINE_KINDS:
            table["target"] = f"n{1 + int(rng.random() * nodes)}"
            _draw_machine_fault(table, limits, rng)
        else:
            _draw_cluster_fault(table, limits, nodes, rng)
        if FaultKind(table["kind"]).is_momentary:
            del table["for"]
        if fault_spec(kind).loses_data:
            # Three replicas are not guaranteed to survive two wiped disks at once.
            if at_ns < wiped_until_ns + WIPE_GAP_NS:
                continue
            wiped_until_ns = max(wiped_until_ns, until_ns)
        changes = sum(fault["kind"] == kind for _, fault in timed)
        if changes == CHANGES_MAX.get(kind):
            continue
        timed.append((at_ns, table))
    if limits.one_node:
        node = f"n{1 + int(rng.random() * nodes)}"
        for _, table in timed:
            if "target" in table and table["kind"] != REPLACE:
                table["target"] = node
    drawn["fault"] = [table for _, table in sorted(timed, key=lambda entry: entry[0])]


def add_node_replacement(drawn: Tables, run_duration_ns: int, rng: Random) -> None:
    """In some seeds, add a fault that replaces a node. The other faults stay unchanged."""
    wanted, moment, choice = rng.random(), rng.random(), rng.random()
    if wanted >= REPLACED_FRACTION and drawn["fault"]:
        return
    drawn["cluster"]["spares"] = drawn["cluster"].get("spares", 0) + 1
    target = "leader" if choice < 0.4 else "follower"
    at = format_whole_ms(moment * run_duration_ns * 0.9)
    drawn["fault"].append({"kind": REPLACE, "at": at, "target": target})


def draw_wipes(drawn: Tables, limits: SwarmLimits, nodes_max: int, rng: Random) -> list[Tables]:
    """Return faults that wipe at most ``nodes_max`` different nodes of the scenario ``drawn``."""
    victims = [f"n{1 + int(rng.random() * drawn['cluster']['nodes'])}" for _ in range(nodes_max)]
    whole_ns = parse_duration_ns(drawn["run"]["duration"])
    faults = []
    for _ in range(random_int_between(rng, limits.wipes) if victims else 0):
        at_ns = floor_to_ms(int(rng.random() * whole_ns * 0.8))
        # Half of them restart at once, while messages for the old disk are still in flight.
        length_ns = choose(rng, (0, random_int_between(rng, limits.fault_length)))
        length = format_whole_ms(min(length_ns, whole_ns - at_ns))
        at, target = format_whole_ms(at_ns), choose(rng, victims)
        faults.append({"kind": "wipe", "at": at, "for": length, "target": target})
    return faults


def _draw_machine_fault(table: Tables, limits: SwarmLimits, rng: Random) -> None:
    amount, sign = rng.random(), "" if rng.random() >= 0.5 else "-"
    match table["kind"]:
        case "clock-jump":
            table.update(kind="clock", offset=sign + format_whole_ms(limits.clock_jump * amount))
        case "clock-drift":
            ppm = int(limits.clock_drift_ppm * amount) or 1
            table.update(kind="clock", drift_ppm=ppm if sign else -ppm)
        case "slow-disk":
            table.update(
                kind="disk", effect="slow", delay=format_whole_ms(limits.slow_disk * amount)
            )
        case "stalled-disk":
            table.update(kind="disk", effect="stall")
        case "full-disk":
            table.update(kind="disk", effect="full")
        case "power-loss":
            table.update(kind="disk", effect="lose-unsynced", torn=True)


def _draw_cluster_fault(table: Tables, limits: SwarmLimits, nodes: int, rng: Random) -> None:
    choice, amount, other = rng.random(), rng.random(), rng.random()
    # Leaders are hit more often than others, since most failures involve them.
    target = "leader" if choice < 0.4 else f"n{1 + int(other * nodes)}"
    match table["kind"]:
        case "partition":
            shapes = ["isolate", "halves"]
            if nodes >= 3:
                shapes.append("minority-with-leader")
            table["shape"] = shapes[int(amount * len(shapes))]
            if table["shape"] != "halves":
                table["target"] = target
        case "delay":
            table["target"] = "all" if choice > 0.8 else target
            table["delay"] = format_whole_ms(limits.fault_delay * amount)
            table["jitter"] = format_whole_ms(limits.fault_delay * other)
        case "loss":
            table["target"] = "all" if choice > 0.8 else target
            table["loss"] = max(0.01, round(limits.fault_loss * amount, 3))
        case "jitter":
            table.update(target=target, jitter=format_whole_ms(limits.fault_delay * amount))
        case "duplicate" | "reorder" as kind:
            hold = format_whole_ms(limits.fault_delay * other)
            table.update({"target": target, kind: max(0.01, round(amount, 3)), "hold": hold})
        case "bandwidth":
            # From enough for heartbeats only to enough for a busy link.
            table.update(target=target, bandwidth=f"{round(4 * 1000**amount)}KB/s")
        case "one-way":
            direction = "inbound" if amount < 0.5 else "outbound"
            table.update(kind="partition", shape="one-way", target=target, direction=direction)
        case "bridge":
            table.update(kind="partition", shape="bridge", target=target)
        case "join":
            pass  # the next spare
        case "leave":
            table["target"] = "leader" if choice < 0.4 else "follower"
        case "transfer":
            if choice < 0.5:
                table["target"] = "follower"
        case "majorities-ring":
            table.update(kind="partition", shape="majorities-ring")
        case kind:
            table.update(target=target, **fault_spec(kind).example)

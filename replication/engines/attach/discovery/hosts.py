"""A cluster on SSH hosts, from a list with one ``ssh`` destination per line."""

import re
from collections.abc import Sequence

from replication.engines.attach.discovery.members import Cluster, Known, Member, known_as
from replication.engines.attach.partitions import PEERS
from replication.errors import ConfigError

HOST = re.compile(r"(ssh://)?([\w.-]+@)?(?P<host>\w[\w.-]*|\[[\da-fA-F:]+\])(?(1)(:\d+)?)")
TABLE = "inet replication"  # nftables table that exists while a node is partitioned


def listed(text: str) -> Sequence[str]:
    """Return the hosts in ``text``, or [] if it is not a host list. A # starts a comment."""
    lines = [line.partition("#")[0].strip() for line in text.splitlines()]
    hosts = [line for line in lines if line]
    return hosts if all(map(HOST.fullmatch, hosts)) else []


def cluster(found: Sequence[str], engine: str | None) -> Cluster:
    """Return the cluster on these hosts. Raises ConfigError."""
    if engine is None:
        raise ConfigError(
            ["a host list does not name the database; add --engine etcd, for example"]
        )
    if duplicates := [host for host in dict.fromkeys(found) if found.count(host) > 1]:
        raise ConfigError([f"{', '.join(duplicates)} is listed twice"])
    known = known_as(engine)
    members = []
    for host in found:
        match = HOST.fullmatch(host)
        assert match is not None, "the hosts were validated when they were parsed"
        members.append(Member(match["host"], {"host": host}))
    remarks = [
        "The systemd unit may have a different name; check with: systemctl list-units "
        f"'{known.unit}*'"
    ]
    return Cluster(known, members, _faults(known, members), remarks)


def _faults(known: Known, members: Sequence[Member]) -> dict[str, str]:
    units = known.unit
    if known.engine == "postgresql":  # Debian's unit of that name has no process itself
        units += " 'postgresql@*'"
    ip = "ip6" if any(":" in member.address for member in members) else "ip"
    chains = " ".join(
        f"chain {hook} {{ type filter hook {hook} priority 0; {ip} {end} {{ {PEERS} }} drop; }};"
        for hook, end in (("input", "saddr"), ("output", "daddr"))
    )
    commands = {
        # Without the second command systemd may start it again at once (Restart=).
        "kill": f"systemctl kill --signal=KILL {units}; sudo systemctl stop {known.unit}",
        "start": f"systemctl start {known.unit}",
        "stop": f"systemctl stop {known.unit}",
        "pause": f"systemctl kill --signal=STOP {units}",
        "resume": f"systemctl kill --signal=CONT {units}",
        "cut": f"nft 'table {TABLE} {{ {chains} }}'",
        "heal": f"nft delete table {TABLE}",
    }
    return {
        name: f'ssh {{host}} "sudo {line}"' if {";", "'"} & {*line} else f"ssh {{host}} sudo {line}"
        for name, line in commands.items()
    }

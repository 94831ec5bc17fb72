"""Allocates a loopback /24 address block and a port offset to each cluster.

Node N of block K has the address 127.77.K.N. With network namespaces, that address is
the same in all of them, so the addresses that a database advertises also work for its clients.
Ports are a few thousand above the defaults, to avoid clashes with programs that listen on 0.0.0.0,
as databases published by Docker do.
"""

import socket
from collections.abc import Iterable
from dataclasses import dataclass

from replication.errors import ReplicationError

NUMBERS = range(1, 255)
SHIFTS = (5_000, 4_000, 3_000, 2_000)  # keeps the ports below the ephemeral range
# Second octet of a node's advertised address and, if there is a proxy between the nodes, of its
# bind address and of its client proxy's address.
TOLD, BOUND, DOOR = 77, 78, 79


class NoStreet(ReplicationError):
    """No address block or port offset is free for another cluster."""


@dataclass(frozen=True, slots=True)
class Street:
    """The address block and port offset of one cluster."""

    number: int = 0
    shift: int = 0  # offset added to the default ports

    def address(self, house: int, kind: int = TOLD) -> str:
        """Return the address with host number ``house``; ``kind`` is the second octet."""
        return f"127.{kind}.{self.number}.{house}"


def take(ports: Iterable[int]) -> tuple[Street, socket.socket]:
    """Reserve an address block with these ports free, until the returned socket is closed.

    The socket's abstract name is scoped to this process's network namespace, like the addresses.
    """
    for number in NUMBERS:
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0replication street {number}")
        except OSError:  # another cluster has this block
            claim.close()
            continue
        wanted = list(ports)
        for shift in SHIFTS:
            block = Street(number, shift)
            if all(_is_free(block.address(1), port + shift) for port in wanted):
                return block, claim
        claim.close()
        raise NoStreet(f"ports {wanted} are in use on this machine at every offset in {SHIFTS}")
    raise NoStreet(f"{len(NUMBERS)} clusters are running on this machine, the maximum; stop one")


def _is_free(address: str, port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((address, port))
        except OSError:
            return False
    return True

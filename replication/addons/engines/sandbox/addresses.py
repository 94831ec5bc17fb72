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

BLOCK_NUMBERS = range(1, 255)
PORT_OFFSETS = (5_000, 4_000, 3_000, 2_000)  # keeps the ports below the ephemeral range
# Second octet of a node's advertised address and, if there is a proxy between the nodes, of its
# bind address and of its client proxy's address.
ADVERTISED_OCTET, BIND_OCTET, CLIENT_PROXY_OCTET = 77, 78, 79


class NoFreeAddressBlock(ReplicationError):
    """No address block or port offset is free for another cluster."""


@dataclass(frozen=True, slots=True)
class AddressBlock:
    """The address block and port offset of one cluster."""

    number: int = 0
    port_offset: int = 0  # offset added to the default ports

    def address(self, host_number: int, second_octet: int = ADVERTISED_OCTET) -> str:
        """Return the IP address of a host in this block."""
        return f"127.{second_octet}.{self.number}.{host_number}"


def reserve_address_block(ports: Iterable[int]) -> tuple[AddressBlock, socket.socket]:
    """Reserve a block of loopback addresses on which ``ports``, plus an offset, are free.

    Returns the block and a socket. The reservation lasts until the socket is closed.

    The socket's abstract name is scoped to this process's network namespace, like the addresses.
    """
    for number in BLOCK_NUMBERS:
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0replication street {number}")
        except OSError:  # another cluster has this block
            claim.close()
            continue
        wanted = list(ports)
        for shift in PORT_OFFSETS:
            block = AddressBlock(number, shift)
            if all(_is_port_free(block.address(1), port + shift) for port in wanted):
                return block, claim
        claim.close()
        raise NoFreeAddressBlock(
            f"no free ports for the cluster: {wanted} are in use at every offset in {PORT_OFFSETS}"
        )
    raise NoFreeAddressBlock(
        f"{len(BLOCK_NUMBERS)} clusters are running on this machine, the maximum; stop one"
    )


def _is_port_free(address: str, port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((address, port))
        except OSError:
            return False
    return True

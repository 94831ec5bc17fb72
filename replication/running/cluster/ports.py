"""The TCP ports of nodes: reserved while a cluster runs, and chosen by the user for clients."""

import socket
from dataclasses import dataclass

from replication.running.host.config import LOOPBACK, join_address

_WILDCARDS = ("0.0.0.0", "::")


class ReservedPorts:
    """Ports, reserved by sockets that are bound with SO_REUSEPORT and never listen.

    A node binds to the same port as the reserving socket. While the node is down, connections are
    refused and no other process gets the port: Linux never auto-assigns a port that is in use,
    shared or not.
    """

    def __init__(self, count: int, host: str = LOOPBACK, first: int = 0) -> None:
        """Reserve consecutive ports from ``first``, or any free ones; raise OSError on failure."""
        self._sockets: list[socket.socket] = []
        try:
            for index in range(count):
                self._sockets.append(sock := new_socket(host))
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
                sock.bind((host, first and first + index))
        except OSError:
            self.release()
            raise
        self.numbers = [int(sock.getsockname()[1]) for sock in self._sockets]
        self.addresses = [join_address(host, number) for number in self.numbers]

    def release(self) -> None:
        for sock in self._sockets:
            sock.close()
        self._sockets.clear()


def new_socket(host: str) -> socket.socket:
    """Return a TCP socket of the family of the IP address ``host``."""
    return socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)


@dataclass(frozen=True, slots=True)
class ClientAccess:
    """Where and how clients reach the storage service of a cluster's nodes."""

    first_port: int = 0  # the nodes have consecutive ports; 0: any free ports
    # The IP address of those ports. If it is set, they serve only the storage service, and the
    # tool itself uses other ports, on the loopback interface.
    host: str = ""
    token: str = ""  # that clients must send; "": none
    tls_file: str = ""  # certificate chain and private key, as PEM; needs ``host``

    def public_address(self, index: int) -> str:
        """Return the address on which node number ``index`` listens; "" without a ``host``."""
        return self.host and join_address(self.host, self.first_port + index)

    def advertised_address(self, index: int) -> str:
        """Return ``public_address`` as a client on another machine would write it."""
        if self.host in _WILDCARDS:
            return join_address(socket.gethostname(), self.first_port + index)
        return self.public_address(index)

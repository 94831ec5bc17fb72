"""Finds the current addresses of an attached node, which may change whenever it starts."""

import asyncio
import subprocess
from collections.abc import Sequence
from dataclasses import replace

from replication.addons.engines.attach.command_log import log_output
from replication.addons.engines.attach.shell import run_shell
from replication.addons.engines.attach.site import Site, is_lookup, is_valid_address, split_address
from replication.addons.engines.engine import Engine
from replication.addons.engines.host import Host

LOOKUP_TIMEOUT_S = 20.0
WILDCARD_ADDRESSES = ("", "0.0.0.0", "::")  # listen addresses that mean all interfaces
LOCALHOST = "127.0.0.1"


async def look_up(endpoint: str) -> Sequence[tuple[str, str]]:
    """Return the (address, port) pairs that an endpoint of the cluster file stands for.

    The port is "" if there is none. An endpoint of the form ``$(command)`` stands for the addresses
    that the command prints. Raises ConnectionError if it fails or prints anything else.
    """
    if not is_lookup(endpoint):
        return [split_address(endpoint)]
    command = endpoint[2:-1]
    try:
        code, output = await asyncio.to_thread(
            run_shell, command, LOOKUP_TIMEOUT_S, separate_errors=True
        )
        result = f"exit code {code}"
    except subprocess.TimeoutExpired as timeout:
        code, output, result = 1, timeout.output, f"no answer after {LOOKUP_TIMEOUT_S:g} s"
    if code or not output or not all(map(is_valid_address, output.split())):
        reason = f"{result}; {log_output(f'{command}: {result}', output)}"
        raise ConnectionError(f"`{command}` gives no address ({reason}); is the cluster running?")
    return [
        (LOCALHOST if address in WILDCARD_ADDRESSES else address, port)
        for address, port in map(split_address, output.split())
    ]


async def locate_node(site: Site, engine: Engine, node: str) -> Host:
    """Give ``engine`` the current addresses of a node and its Sentinel; return the node's host.

    Raises ConnectionError if an address cannot be looked up.
    """
    default_ports = engine.client_ports
    address, port = (await look_up(site.nodes[node]))[0]
    ports, port_addresses = site.ports(node, default_ports), {}
    if port:
        ports[default_ports[0]] = int(port)
    if isinstance(sentinel := (site.sentinels or {}).get(node), str):
        sentinel_port = default_ports[1]
        port_addresses[sentinel_port], port = (await look_up(sentinel))[0]
        ports[sentinel_port] = int(port or sentinel_port)
    old = engine.hosts[node]
    host = replace(old, address=address, binds=address, ports=ports, port_addresses=port_addresses)
    engine.hosts = {**engine.hosts, node: host}
    for default_port in default_ports[:1]:
        engine.add_alias(node, address, host.port(default_port))
        for alias in site.aliases.get(node, ()):
            for address, port in await look_up(alias):
                engine.add_alias(node, address, int(port or default_port))
    return host

"""The addresses at which applications reach a cluster through its client proxy."""

from urllib.parse import quote

import msgspec

from replication.addons.service.messages import DaemonConfig
from replication.backends.registry import load_backend


class Addresses(msgspec.Struct):
    """The reply to the request "addresses". ``hosts`` and ``urls`` are empty without a proxy."""

    nodes: list[str]
    database: str  # "" if the system has only one database
    hosts: dict[str, str]  # by node, and by role such as "leader"
    ports: list[int]  # of every host, in the order of the database's client ports
    urls: dict[str, str]  # with the keys of ``hosts``; gRPC targets for a built-in protocol
    sentinels: list[tuple[str, int]]  # host and port of each Redis Sentinel
    master_name: str  # by which the Sentinels know the master; "" without Sentinels


def describe_addresses(config: DaemonConfig, database: str) -> Addresses:
    """Return the addresses of ``database`` in the cluster that ``config`` describes."""
    engine = load_backend(config.backend).engine
    hosts = {listener.node: listener.host for listener in config.listeners}
    ports = list(dict.fromkeys(listener.port for listener in config.listeners))
    urls = {name: f"{host}:{ports[0]}" for name, host in hosts.items()}
    if engine is not None:
        urls = {name: engine.url(address, database) for name, address in urls.items()}
        if password := quote(str(config.settings.get("password", "")), safe=""):
            urls = {name: url.replace("@", f":{password}@", 1) for name, url in urls.items()}
    master_name = "" if engine is None else engine.sentinel_master_name
    sentinels = [(hosts[node], ports[1]) for node in config.nodes if master_name and hosts]
    return Addresses(config.nodes, database, hosts, ports, urls, sentinels, master_name)

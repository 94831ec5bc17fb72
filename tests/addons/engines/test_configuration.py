"""The list of non-default settings is complete, because it comes from the written configuration."""

import asyncio
import json
import re

import pytest

from leader.databases import etcd, galera, redis_server, zookeeper
from leaderless.databases import cassandra
from replication.addons.engines.configuration import UNKNOWN_DEFAULT, with_defaults
from replication.addons.engines.host import Host
from replication.backends.registry import load_backend

DATABASES = [
    "cassandra",
    "etcd",
    "galera",
    "patroni",
    "postgresql",
    "redis",
    "redis_cluster",
    "zookeeper",
]


def engine_of(name, folder, **settings):
    backend = load_backend(name)
    hosts = {node: Host(node, node, node, folder) for node in ("n1", "n2", "n3")}
    return backend.engine(backend.settings_type(**settings), hosts)


def test_setting_without_a_known_default_is_still_listed():
    written = {"port": 1, "fast": True, "size": 2}
    assert [*with_defaults(written, {"fast": False}, ["port"])] == [
        ("fast", "true", "false"),
        ("size", "2", UNKNOWN_DEFAULT),
    ]


@pytest.mark.parametrize("name", DATABASES)
def test_every_written_setting_has_a_known_default(name, tmp_path):
    assert UNKNOWN_DEFAULT not in [default for *_, default in engine_of(name, tmp_path).changed()]


@pytest.mark.parametrize(
    ("name", "file", "parse", "deployment"),
    [
        ("redis", "redis.conf", re.compile(r"(?m)^\S+").findall, redis_server.DEPLOYMENT_SETTINGS),
        (
            "zookeeper",
            "zoo.cfg",
            re.compile(r"(?m)^(?!server\.)[^=\n]+").findall,
            zookeeper.DEPLOYMENT_SETTINGS,
        ),
        ("cassandra", "cassandra.yaml", json.loads, cassandra.DEPLOYMENT_SETTINGS),
    ],
)
def test_every_setting_in_the_file_is_listed(name, file, parse, deployment, tmp_path):
    engine = engine_of(name, tmp_path)
    asyncio.run(engine.prepare(engine.first_host))
    written = {*parse((tmp_path / file).read_text())} - {*deployment}
    assert len(written) >= 5
    assert written <= {setting for setting, *_ in engine.changed()}


@pytest.mark.parametrize(
    ("name", "deployment"), [("etcd", etcd.DEPLOYMENT_FLAGS), ("galera", galera.DEPLOYMENT_OPTIONS)]
)
def test_every_option_of_the_command_is_listed(name, deployment, tmp_path):
    engine = engine_of(name, tmp_path)
    command = " ".join(engine.commands(engine.first_host)[0]).replace(
        "--wsrep-provider-options", ""
    )
    written = {*re.findall(r"(?:--|[=;])(?!map-)([a-z][\w.-]+)=", command)} - {*deployment}
    assert written == {setting for setting, *_ in engine.changed()}


@pytest.mark.parametrize(
    ("name", "seconds", "timers"),
    [("galera", 5, "evs."), ("zookeeper", 10, ("tick", "sync", "init"))],
)
def test_default_failure_timeout_gives_the_default_timers(name, seconds, timers, tmp_path):
    def changed_timers(silence_s):
        settings = engine_of(name, tmp_path, silence_ns=silence_s * 10**9).non_default_settings()
        return [setting for setting in settings if setting.startswith(timers)]

    assert changed_timers(1)
    assert not changed_timers(seconds)

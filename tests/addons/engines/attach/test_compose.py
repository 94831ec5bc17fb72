"""Cluster files generated from Compose projects, which a fake ``docker`` program resolves."""

import json
import os
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from replication.addons.engines.attach.discovery import generate_site_file
from replication.addons.engines.attach.system import attached
from replication.errors import ConfigError

Convert = Callable[..., Any]
PRINT_PROJECT = 'case "$*" in *--profile*) cat all.json;; *) cat active.json;; esac'


def install_docker(folder: Path, config: str, name: str = "docker") -> None:
    """Write a program that answers ``compose version`` and runs ``config`` for anything else."""
    (folder / name).write_text(
        f'#!/bin/sh\nPATH={os.defpath}\ncase "$*" in *version*) echo 2.29.7;; *) {config};; esac\n'
    )
    (folder / name).chmod(0o755)


@pytest.fixture
def convert(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Convert:
    """A function from resolved services to their cluster file, with its text under "text"."""
    monkeypatch.setenv("PATH", str(tmp_path))
    install_docker(tmp_path, PRINT_PROJECT)
    (tmp_path / "compose.yaml").write_text("services: !override {}")

    def run(project: dict[str, Any], engine: str | None = None, **choice: Any) -> Any:
        networks = {"default": {"name": "shop_default"}}
        document = {"name": "shop", "services": project, "networks": networks}
        (tmp_path / "all.json").write_text(json.dumps(document))
        active = {name: each for name, each in project.items() if "profiles" not in each}
        (tmp_path / "active.json").write_text(json.dumps(document | {"services": active}))
        text = generate_site_file(tmp_path / "compose.yaml", engine, **choice)
        (tmp_path / "shop.toml").write_text(text)
        assert attached(str(tmp_path / "shop.toml")).engine is not None
        site = tomllib.loads(text)
        return site | {"text": text, "services": list(site["names"]["service"].values())}

    return run


def service(image: str, command: str = "", ports: str = "", **more: Any) -> dict[str, Any]:
    """Return a resolved service; ``ports`` has mappings such as "5433:5432" or ":5432"."""
    mappings = [mapping.split(":") for mapping in ports.split()]
    return {
        **({"image": image} if image else {}),
        "command": command.split(" ") if command else None,
        "networks": {"default": None},
        "ports": [{"published": outer, "target": int(inner)} for outer, inner in mappings],
        **more,
    }


def pair(image: str, command: str = "", **more: Any) -> dict[str, Any]:
    more["environment"] = {"PEERS": "a:7000,b:7000"}
    return {name: service(image, command, **more) for name in "ab"}


@pytest.mark.long
@pytest.mark.parametrize(
    ("project", "engine"),
    [
        (pair("redis:7", "redis-server --cluster-enabled yes"), "redis_cluster"),
        (pair("redis:7", "--cluster-enabled no"), "redis"),
        (pair("bitnami/redis-cluster:7"), "redis_cluster"),
        (pair("bitnami/postgresql-repmgr:16"), "postgresql"),
        (pair("ghcr.io/zalando/spilo-16:3.2"), "patroni"),
        (pair("shop/all-in-one", "/usr/bin/etcd --name x"), "etcd"),
        (pair("zookeeper:3.9"), "zookeeper"),
    ],
)
def test_engine_follows_the_command_and_the_image(
    convert: Convert, project: dict[str, Any], engine: str
) -> None:
    assert convert(project)["engine"] == engine


def test_helpers_are_left_out_and_named(convert: Convert) -> None:
    site = convert(
        {
            "a": service("postgres:16", environment={"POSTGRES_USER": "shop"}),
            "b": service("postgres:16", "sh -c pg_basebackup -h a; postgres"),
            "api": service("postgrest/postgrest", ports="3100:3000"),
            "dump": service("postgres:16", "pg_dump -h a"),
            "pg_base": service("postgres:16"),
            "extra": service("postgres:16", profiles=["more"]),
            "reports": service("postgres:16"),
        }
    )
    assert (site["services"], site["user"]) == (["a", "b"], "shop")
    assert "(not recognized as a database server): api, dump, pg_base." in site["text"]
    assert "(not linked to the nodes; see --service): reports." in site["text"]
    assert "(in an inactive profile; see --service): extra." in site["text"]


def test_sentinels_are_no_nodes_but_are_partitioned_from_them(convert: Convert) -> None:
    sentinel = "sh -c echo 'requirepass x' > s.conf && redis-server s.conf --sentinel"
    site = convert(
        {
            "a": service("redis:7", "redis-server --requirepass x", "7101:6379"),
            "b": service("redis:7", "redis-server --port 6380 --replicaof a 6379", "7102:6380"),
            "s": service("redis:7", sentinel, "27101:26379"),
            "t": service("bitnami/redis-sentinel", ports="27102:26379"),
        }
    )
    assert site["nodes"] == {"n1": "127.0.0.1:7101", "n2": "127.0.0.1:7102"}
    assert site["sentinels"] == {"n1": "127.0.0.1:27101", "n2": "127.0.0.1:27102"}
    assert site["password_from"] == "REDIS_PASSWORD"
    assert site["sentinel_password_from"] == "REDIS_SENTINEL_PASSWORD"
    assert site["aliases"]["n2"][0] == "b:6380"
    assert "{peers.service} s t)" in site["faults"]["cut"]


def test_patroni_is_preferred_to_its_store(convert: Convert, tmp_path: Path) -> None:
    project = pair("", build={"context": str(tmp_path / "patroni")})
    project |= {name: service("quay.io/coreos/etcd:v3.5.9", "etcd s:2380") for name in "st"}
    site = convert(project)
    assert (site["engine"], site["services"]) == ("patroni", ["a", "b"])
    assert "{peers.service} s t)" in site["faults"]["cut"]
    assert convert(project, "etcd")["services"] == ["s", "t"]


def test_dockerfile_and_mounted_configuration_are_read(convert: Convert, tmp_path: Path) -> None:
    (tmp_path / "Dockerfile").write_text('FROM alpine\nCMD ["redis-server", "/etc/redis.conf"]\n')
    (tmp_path / "node.conf").write_text("# port 1\nport 7000\ncluster-enabled yes\n")
    mount = {"type": "bind", "source": str(tmp_path / "node.conf"), "target": "/etc/redis.conf"}
    project = pair("shop", volumes=[mount], network_mode="host", networks=None)
    project["a"]["build"] = {"context": str(tmp_path)}
    site = convert(project)
    assert (site["engine"], site["nodes"]["n2"]) == ("redis_cluster", "127.0.0.1:7000")
    assert "cut" not in site["faults"]


def test_addresses_that_docker_assigns_are_looked_up(convert: Convert) -> None:
    site = convert(
        {
            "a": service("etcd", "etcd --initial-cluster b:2380,c:2380", ":2379"),
            "b": service("etcd", ports="2380:2380"),
            "c": service("etcd", networks={"default": {"ipv4_address": "10.5.0.3"}}),
        }
    )
    assert site["nodes"]["n1"] == "$(docker compose --project-name shop port a 2379)"
    assert "{{.IPAddress}}:2379 " in site["nodes"]["n2"]
    assert site["nodes"]["n3"] == "10.5.0.3:2379"


TWO_CLUSTERS = {
    "a": service("redis"),
    "b": service("redis", "--replicaof a 6379"),
    "c": service("redis"),
    "d": service("redis", "--replicaof c 6379"),
}


@pytest.mark.long
@pytest.mark.parametrize(
    ("project", "message"),
    [
        (TWO_CLUSTERS, r"separate redis deployments \(a,b; c,d\).*--service a,b"),
        (TWO_CLUSTERS | pair("etcd"), "choose one with --engine etcd"),
        ({"a": service("redis"), "b": service("redis")}, "none refers to another.*--service a,b"),
        (
            {
                "postgres": service("postgres"),
                "tests": service("postgres", "postgres -N 9", environment={"PGUSER": "postgres"}),
            },
            "none refers to another",
        ),
        (
            pair("zookeeper", ports="1:7001 2:9001")
            | {"b": service("zookeeper", "", "3:7002 4:9002")},
            "--service a:PORT,b:PORT",
        ),
        ({"a": service("postgres")}, "only a runs postgresql"),
        (pair("nginx"), "no service runs etcd, postgresql"),
        (pair("postgres", ports="1:5431 2:8001"), "ports 5431, 8001, but not 5432.*--port"),
        (pair("postgres", deploy={"replicas": 2}), "services.a has 2 containers"),
        (pair("redis", "redis-server --port 1 & redis-server --port 2"), "several Redis servers"),
    ],
)
def test_doubt_is_refused_with_its_cause(
    convert: Convert, project: dict[str, Any], message: str
) -> None:
    with pytest.raises(ConfigError, match=message):
        convert(project)


def test_user_may_choose_services_engine_and_port(convert: Convert) -> None:
    assert convert(TWO_CLUSTERS, services=["c", "d"])["services"] == ["c", "d"]
    site = convert(pair("shop/db", ports="1:5431 2:80"), "patroni", services=["a"], port=5431)
    assert (site["engine"], site["nodes"]) == ("patroni", {"n1": "127.0.0.1:1"})
    with pytest.raises(ConfigError, match="no service x; there are a, b, c, d"):
        convert(TWO_CLUSTERS, services=["x"])


def test_each_chosen_service_may_have_its_own_port(convert: Convert) -> None:
    project = {
        "a": service("etcd", ports="1:7001 2:9001"),
        "b": service("etcd", "", "3:7002 4:9002"),
    }
    site = convert(project, services=["a:7001", "b"], port=9002)
    assert site["nodes"] == {"n1": "127.0.0.1:1", "n2": "127.0.0.1:4"}
    with pytest.raises(ConfigError, match="--service a:PORT: expected a name"):
        convert(project, services=["a:PORT"])


def test_name_alone_does_not_make_a_sentinel(convert: Convert) -> None:
    project = {
        "sentinel_lab_1": service("valkey/valkey:8"),
        "sentinel_lab_2": service("lab-sentinel-redis", "--replicaof sentinel_lab_1 6379"),
        "sentinel_lab_3": service("shop/redis", "/start", "1:26379"),
    }
    site = convert(project)
    assert site["services"] == ["sentinel_lab_1", "sentinel_lab_2"]
    assert set(site["sentinels"].values()) == {"127.0.0.1:1"}
    site = convert(project, services=["sentinel_lab_3"])
    assert (site["engine"], site["services"], site["sentinels"]) == (
        "redis",
        ["sentinel_lab_3"],
        {},
    )


@pytest.mark.parametrize(
    "store",
    [
        service("patroni-lab_consul"),
        service("etcd-for-patroni", ports="1:2379"),
        service("patroni", environment={"ETCD_LISTEN_CLIENT_URLS": "http://0.0.0.0:2379"}),
    ],
)
def test_store_named_after_patroni_is_no_node(convert: Convert, store: dict[str, Any]) -> None:
    assert convert(pair("patroni-etcd", ports="2:5432") | {"s": store})["services"] == ["a", "b"]


def test_patroni_nodes_are_grouped_by_their_store(convert: Convert) -> None:
    project = {name: service("zookeeper") for name in ("zk1", "zk2")}
    for name, store in zip("abcd", ("zk1", "zk1", "zk2", "zk2"), strict=True):
        project[name] = service("spilo", environment={"SCOPE": "x", "ZOOKEEPER_HOSTS": store})
    with pytest.raises(ConfigError, match=r"separate patroni deployments \(a,b; c,d\)"):
        convert(project)
    assert "{peers.service} zk2)" in convert(project, services=["c", "d"])["faults"]["cut"]
    project["zk1"]["environment"] = {"ZOO_SERVERS": "server.2=zk2:2888:3888"}
    assert convert(project)["services"] == ["a", "b", "c", "d"]


@pytest.mark.parametrize(
    ("variable", "value"),
    [
        ("PATRONI_CITUS_GROUP", "{}"),
        ("PATRONI_CONFIGURATION", "citus:\n  database: shop\n  group: {}\n"),
        ("PATRONI_CONFIGURATION", "citus: {{ group: {}, database: shop }}"),
    ],
)
def test_each_citus_group_is_a_cluster(convert: Convert, variable: str, value: str) -> None:
    project = {
        name: service("patroni", environment={"PATRONI_SCOPE": "x", variable: value.format(group)})
        for name, group in zip("abcd", (0, 0, 1, 1), strict=True)
    }
    with pytest.raises(ConfigError, match=r"separate patroni deployments \(a,b; c,d\)"):
        convert(project)
    assert convert(project, services=["c", "d"])["services"] == ["c", "d"]


def test_nodes_are_numbered_in_the_order_of_the_file(convert: Convert, tmp_path: Path) -> None:
    (tmp_path / "compose.yaml").write_text("services: { b: {}, a: {} }")
    assert convert(pair("etcd"))["services"] == ["b", "a"]


def test_unset_variables_are_named(convert: Convert, tmp_path: Path) -> None:
    warning = r"""echo 'level=warning msg="The \"PORT\" variable is not set."' >&2"""
    error = "echo required variable SHOP_SECRET is missing a value >&2; exit 1"
    config = f'{warning}; test -n "$SHOP_SECRET" || {{ {error}; }}; {PRINT_PROJECT}'
    install_docker(tmp_path, config)
    assert "`docker compose up`: SHOP_SECRET, PORT." in convert(pair("etcd"))["text"]
    install_docker(tmp_path, f"{warning}; echo invalid containerPort >&2; exit 1")
    with pytest.raises(ConfigError, match=r"rejects the file: invalid containerPort; .*: PORT"):
        convert(pair("etcd"))


def test_a_port_out_of_range_names_the_limit(convert: Convert, tmp_path: Path) -> None:
    install_docker(tmp_path, "echo invalid containerPort: 1-999999999 >&2; exit 1")
    with pytest.raises(ConfigError, match="1-999999999; the highest port is 65,535"):
        convert(pair("etcd"))


def test_standalone_compose_is_used_and_a_missing_one_explained(
    convert: Convert, tmp_path: Path
) -> None:
    (tmp_path / "docker").unlink()
    with pytest.raises(ConfigError, match=r"https://docs\.docker\.com/compose/install/"):
        convert(pair("etcd"))
    install_docker(tmp_path, PRINT_PROJECT, "docker-compose")
    assert convert(pair("etcd"))["faults"]["cut"].count("$(docker-compose --project-name ")


ETCD_IMAGE = "gcr.io/etcd-development/etcd:v3.5.17"
ETCD_MEMBERS = pair(ETCD_IMAGE, "etcd --proxy off --proxy-failure-wait 5000")


@pytest.mark.long
@pytest.mark.parametrize(
    ("command", "environment"),
    [
        ("/usr/local/bin/etcd grpc-proxy start --endpoints=a:2379", {}),
        ("grpc-proxy start --endpoints=a:2379", {}),
        ("etcd gateway start --endpoints=a:2379", {}),
        ("sh -c until etcdctl endpoint health; do sleep 1; done; exec etcd gateway start", {}),
        ("etcd --proxy=readonly", {}),
        ("etcd -proxy on", {}),
        ("", {"ETCD_PROXY": "on"}),
        ("etcdctl --endpoints=a:2379 watch orders", {}),
        ("etcdutl snapshot status /backup/db", {}),
    ],
)
def test_proxies_and_clients_of_etcd_are_no_nodes(
    convert: Convert, command: str, environment: dict[str, str]
) -> None:
    other = service(ETCD_IMAGE, command, environment={"PEERS": "a:2379", **environment})
    site = convert({**ETCD_MEMBERS, "edge": other})
    assert site["services"] == ["a", "b"]
    assert "): edge." in site["text"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("command", "environment"),
    [
        ("sh -c etcd grpc-proxy start --endpoints=a:2379 & exec etcd --name c", {}),
        ("etcd --proxy off", {"ETCD_PROXY": "on"}),
        ("etcd --name gateway --enable-grpc-gateway --discovery-fallback proxy", {}),
    ],
)
def test_a_member_of_etcd_that_mentions_a_proxy_is_a_node(
    convert: Convert, command: str, environment: dict[str, str]
) -> None:
    member = service(ETCD_IMAGE, command, environment={"PEERS": "a:2379", **environment})
    assert convert({**ETCD_MEMBERS, "c": member})["services"] == ["a", "b", "c"]


def test_patroni_is_also_partitioned_from_the_proxy_of_its_store(convert: Convert) -> None:
    project = pair("ghcr.io/zalando/spilo-16:3.2")
    project["store"] = service(ETCD_IMAGE, "etcd")
    project["edge"] = service(ETCD_IMAGE, "etcd gateway start --endpoints=store:2379")
    assert "{peers.service} store edge)" in convert(project)["faults"]["cut"]

"""Site files for ``attach:`` generated from Compose, Kubernetes and SSH host lists.

The real tools never run here: ``harness.fake_commands`` replaces them.
"""

import asyncio
import json
import os
import tomllib
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.engines.attach.discovery import generate_site_file
from replication.engines.attach.site import read_site
from replication.engines.attach.system import AttachedNode, apply_partition
from replication.engines.engine import Host
from replication.errors import ConfigError
from replication.plan.model import LinkRule
from tests.support.harness import fake_commands

COMPOSE = """\
x-etcd: &etcd
  image: quay.io/coreos/etcd:v3.5.17
  environment: { ETCD_ROOT_PASSWORD: "${PASSWORD:?}" }
services:
  etcd1:
    <<: *etcd
    container_name: first
    ports: ["2380:2380", "23791:2379"]
  etcd2:
    <<: *etcd
    ports:
      - target: 2379
        published: "23792"
        host_ip: 10.1.2.3
  etcd3:
    <<: *etcd
    ports: ["23799-23801:2378-2380/tcp"]
  shop:
    image: nginx
    ports: [80:80]
"""


def generate_site(folder: Path, name: str, text: str | bytes, engine: str | None = None) -> Any:
    """Save an input file and return the parsed site file that is generated from it."""
    file = folder / name
    file.parent.mkdir(exist_ok=True)
    file.write_bytes(text.encode() if isinstance(text, str) else text)
    return tomllib.loads(generate_site_file(file, engine))


def generation_error(folder: Path, name: str, text: str, engine: str | None = None) -> str:
    with pytest.raises(ConfigError) as caught:
        generate_site(folder, name, text, engine)
    (problem,) = caught.value.problems
    assert "\n" not in problem
    return problem


@pytest.mark.parametrize(
    "saved",
    [
        COMPOSE.encode(),
        COMPOSE.encode("utf-8-sig"),
        COMPOSE.encode("utf-16"),
        COMPOSE.replace("\n", "\r\n").encode(),
        COMPOSE.replace('"23791:2379"', "23791:2379").encode(),
        COMPOSE.replace('"23791:2379"', '"${PORT:-${ANY:-23791}}:2379"').encode(),
        COMPOSE.replace(
            '{ ETCD_ROOT_PASSWORD: "${PASSWORD:?}" }', "[ETCD_ROOT_PASSWORD=a]"
        ).encode(),
    ],
)
def test_compose_file_is_read_in_any_encoding_and_syntax_variant(
    tmp_path: Path, saved: bytes
) -> None:
    site = generate_site(tmp_path / "My Shop", "compose.yaml", saved)
    assert site["engine"] == "etcd"
    assert (site["user"], site["password_from"]) == ("root", "ETCD_ROOT_PASSWORD")
    assert site["nodes"] == {
        "n1": "127.0.0.1:23791",
        "n2": "10.1.2.3:23792",
        "n3": "127.0.0.1:23800",
    }
    assert site["names"] == {"service": {"n1": "etcd1", "n2": "etcd2", "n3": "etcd3"}}
    assert "disconnect myshop_default " in site["faults"]["cut"]


PODS = {
    "kind": "List",
    "items": [
        {
            "metadata": {
                "name": f"pg-{number}",
                "namespace": "shop",
                "ownerReferences": [{"kind": "StatefulSet", "name": "pg"}],
            },
            "spec": {
                "hostname": f"pg-{number}",
                "subdomain": "pg-headless",
                "containers": [
                    {"image": "docker.io/prometheuscommunity/postgres-exporter:v1"},
                    {
                        "image": "bitnami/postgresql-repmgr:16",
                        "env": [
                            {"name": "POSTGRESQL_USERNAME", "value": "shop"},
                            {
                                "name": "POSTGRESQL_PASSWORD",
                                "valueFrom": {"secretKeyRef": {"name": "pg", "key": "password"}},
                            },
                        ],
                    },
                ],
            },
            "status": {"podIP": f"10.2.0.{number}"},
        }
        for number in range(3)
    ],
}


def test_pods_are_addressed_by_stable_dns_names(tmp_path: Path) -> None:
    site = generate_site(tmp_path, "pods.json", json.dumps(PODS, indent=4))
    assert site["engine"] == "postgresql"
    assert site["nodes"]["n2"] == "pg-1.pg-headless.shop.svc"
    assert (site["user"], site["password_from"]) == ("shop", "POSTGRESQL_PASSWORD")
    assert "get secret pg " in generate_site_file(tmp_path / "pods.json", None)


def test_pod_without_a_controller_is_never_deleted(tmp_path: Path) -> None:
    pods: Any = json.loads(json.dumps(PODS))
    del pods["items"][1]["metadata"]["ownerReferences"]
    assert generate_site(tmp_path, "pods.json", json.dumps(pods))["faults"] == {}
    assert "No faults can be injected" in generate_site_file(tmp_path / "pods.json", None)


HOSTS = "# our databases\nadmin@10.0.0.1\n\n  admin@10.0.0.2\t# the old one\nssh://admin@10.0.0.3:2222\n"


@pytest.mark.parametrize(
    ("name", "text", "engine", "expected_calls"),
    [
        (
            "compose.yaml",
            COMPOSE,
            None,
            {
                "kill": ["kill etcd1"],
                "start": ["start etcd1"],
                "stop": ["stop etcd1"],
                "pause": ["pause etcd1"],
                "resume": ["unpause etcd1"],
                "cut": ["disconnect shop_default id-of-etcd1"],
                "heal": ["connect shop_default id-of-etcd1 etcd1"],
            },
        ),
        (
            "pods.json",
            json.dumps(PODS),
            None,
            {
                "kill": ["delete shop pg-0 now"],
                "start": ["wait shop pod/pg-0"],
                "stop": ["delete shop pg-0"],
            },
        ),
        (
            "hosts.txt",
            HOSTS,
            "etcd",
            {
                "kill": ["on admin@10.0.0.1", "kill KILL etcd", "stop etcd"],
                "start": ["on admin@10.0.0.1", "start etcd"],
                "stop": ["on admin@10.0.0.1", "stop etcd"],
                "pause": ["on admin@10.0.0.1", "kill STOP etcd"],
                "resume": ["on admin@10.0.0.1", "kill CONT etcd"],
                "cut": ["on admin@10.0.0.1", "drop 10.0.0.2,10.0.0.3 10.0.0.2,10.0.0.3"],
                "heal": ["on admin@10.0.0.1", "let all pass"],
            },
        ),
    ],
)
@pytest.mark.long
def test_generated_fault_commands_are_valid_for_each_tool(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    name: str,
    text: str,
    engine: str | None,
    expected_calls: dict[str, list[str]],
) -> None:
    programs, call_log, file = tmp_path / "bin", tmp_path / "notes", tmp_path / "shop" / name
    programs.mkdir()
    fake_commands.install(programs)
    monkeypatch.setenv("PATH", f"{programs}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setenv("FAKE_COMMANDS_LOG", str(call_log))
    generate_site(file.parent, name, text, engine)
    shop = tmp_path / "shop.toml"
    shop.write_text(generate_site_file(file, engine))
    site = read_site(shop)
    assert set(site.faults) == set(expected_calls)
    nodes = {
        key: AttachedNode(Host(key, address, address, tmp_path), site)
        for key, address in site.addresses.items()
    }
    cuts = [LinkRule("n1", "n2", loss=1.0), LinkRule("n1", "n3", loss=1.0)]
    actions = {
        "kill": nodes["n1"].kill,
        "start": lambda: nodes["n1"].start(()),
        "stop": nodes["n1"].terminate,
        "pause": nodes["n1"].pause,
        "resume": nodes["n1"].resume,
        "cut": lambda: apply_partition(nodes, cuts),
        "heal": lambda: apply_partition(nodes, []),
    }

    async def run_commands() -> None:
        for key in ("kill", "start", "stop", "start", "pause", "resume", "cut", "heal"):
            if key in expected_calls:
                call_log.write_text("")
                await actions[key]()
                assert call_log.read_text().splitlines() == expected_calls[key]

    asyncio.run(run_commands())


SERVICES = """\
services:
  a: { image: postgres, ports: [1:5432] }
  b: { image: postgres, ports: [2:5432] }
"""


@pytest.mark.parametrize(
    ("name", "text", "engine", "message"),
    [
        ("a.yml", "services:\n\ta: 1", None, "a.yml: line 2: found character '\\t' that cannot"),
        ("a.yml", "services: [a]", None, "services: expected a mapping from names to definitions"),
        (
            "a.yml",
            "services:\n  a:\n    image: nginx",
            None,
            "no service has an image of etcd, postgresql or",
        ),
        ("a.yml", SERVICES.replace("[2:5432]", "[5432]"), None, 'ports: ["5432:5432"]'),
        (
            "a.yml",
            SERVICES.replace("[2:5432]", "[x]"),
            None,
            'services.b: "x" is not a port mapping',
        ),
        ("a.yml", SERVICES.partition("  b")[0], None, "only a runs postgresql"),
        ("a.yml", SERVICES, "mysql", 'cannot generate a site file for "mysql"'),
        ("a.json", '{"kind": "Service"}', None, "the input is a Service, expected the output of"),
        ("a.json", '{"kind": ', None, "a.json: line 1: Expecting value"),
        ("a.txt", "db1\ndb2", None, "a host list does not name the database; add --engine etcd"),
        ("a.txt", "db1\ndb1", "etcd", "db1 is listed twice"),
        ("a.txt", "db1; reboot\ndb2", "etcd", "expected a Compose file, the output of"),
        ("a.txt", "-oProxyCommand=reboot\ndb2", "etcd", "expected a Compose file, the output of"),
        ("a.txt", "", "etcd", "expected a Compose file, the output of"),
    ],
)
def test_invalid_input_is_rejected_with_the_reason(
    tmp_path: Path, name: str, text: str, engine: str | None, message: str
) -> None:
    assert message in generation_error(tmp_path, name, text, engine)


def test_new_attach_prints_or_writes_the_site_file(tmp_path: Path) -> None:
    compose, shop = tmp_path / "compose.yaml", tmp_path / "shop.toml"
    compose.write_text(COMPOSE)
    printed = CliRunner().invoke(main, ["new", "--attach", str(compose)])
    assert printed.exit_code == 0
    result = CliRunner().invoke(main, ["new", str(shop), "--attach", str(compose)])
    assert (
        result.output == f"wrote {shop}; try: replication run real-crash --leader attach:{shop}\n"
    )
    assert shop.read_text() == printed.output
    assert CliRunner().invoke(main, ["new"]).exit_code == 2

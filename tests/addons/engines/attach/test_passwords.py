"""No password reaches the files of a run on an attached cluster."""

import json
import shlex
from collections.abc import Callable
from urllib.parse import quote, quote_plus

import pytest

from replication.addons.engines.attach.passwords import MASK, mask_passwords

PASSWORD = "Open s'e\"s\\a/m@é:4711"


ENCODINGS: dict[str, Callable[[str], str]] = {
    "plain": str,
    "url": lambda text: quote(text, safe=""),
    "url with slashes": quote,
    "query string": quote_plus,
    "shell": shlex.quote,
    "json": json.dumps,
    "python": repr,
    "bytes": lambda text: repr(text.encode())[1:],
    "nested": lambda text: repr(repr(text)[1:-1]),
    "sql": lambda text: text.replace("'", "''"),
}


@pytest.mark.parametrize("encode", ENCODINGS.values(), ids=ENCODINGS)
def test_an_escaped_password_is_masked(
    encode: Callable[[str], str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SHOP", PASSWORD)
    assert mask_passwords(encode(PASSWORD), ["SHOP"]).strip("'\"") == MASK


@pytest.mark.parametrize("name", ["PGPASSWORD", "MYSQL_PWD", "REDISCLI_AUTH", "SSHPASS"])
def test_the_passwords_of_other_tools_are_masked(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(name, "Sekret")
    monkeypatch.setenv("SHOP", "Sekret4711")
    assert mask_passwords("Sekret or Sekret4711", ["SHOP", ""]) == f"{MASK} or {MASK}"


@pytest.mark.parametrize(
    "text",
    [
        "psql postgresql://lab:{}@db1:5432/shop -c 'select 1'",
        "redis-cli -u redis://:{}@db1 ping",
        "psql host=db1 password={} user=lab",
        "PGPASSWORD={} psql",
        "etcdctl --password {} member list",
    ],
)
def test_a_password_that_is_written_into_a_command_is_masked(text: str) -> None:
    assert mask_passwords(text.format("p@ss4711"), []) == text.format(MASK)


def test_other_text_is_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SHOP", "")
    monkeypatch.setenv("PWD", "/shop")
    text = "ssh://admin@db1:22/shop: password authentication failed; see http://db1:80 or a@b"
    assert mask_passwords(text, ["SHOP"]) == text


def test_a_switch_with_the_name_of_a_secret_masks_nothing(monkeypatch):
    monkeypatch.setenv("USE_AUTH", "1")
    assert mask_passwords("n1 is down", []) == "n1 is down"

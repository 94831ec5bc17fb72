"""When a kill trigger fires on a Redis connection."""

import pytest

from tests.support.harness.wire import Exchange, Outcome, hit, play

OK, QUEUED = b"+OK\r\n", b"+QUEUED\r\n"


def array(words: str, kind: bytes = b"*") -> bytes:
    blobs = [b"$%d\r\n%s\r\n" % (len(word), word) for word in words.encode().split(b" ")]
    return kind + b"%d\r\n" % len(blobs) + b"".join(blobs)


def run(at: str, *exchanges: Exchange) -> Outcome:
    return play("redis", at, [], *exchanges)


@pytest.mark.parametrize("at", ["set", "cart:1", "SET cart:1"])
def test_a_pipeline_fires_on_the_reply_to_the_matching_command(at: str) -> None:
    requests = array("CONFIG SET a \r\n") + b"GET cart:12\r\n\r\n" + array("XRANGE s - +")
    earlier = OK + b"$-1\r\n" + b"*2\r\n*1\r\n$3\r\n+\r\n\r\n%1\r\n:1\r\n*0\r\n"
    pipeline = (requests + array("SET cart:1 tea") + array("PING"), earlier + OK + b"+PONG\r\n")
    assert run(at, pipeline) == hit("SET cart:1 tea", earlier)


def test_an_error_does_not_fire() -> None:
    assert not run("SET", (array("SET a 1"), b"-READONLY replica\r\n")).occasion


@pytest.mark.parametrize(("at", "request_hit"), [("INCR", "INCR n"), ("EXEC", "EXEC")])
def test_a_transaction_fires_when_exec_has_run_it(at: str, request_hit: str) -> None:
    queue = (array("MULTI") + array("GET a") + array("INCR n"), OK + QUEUED + QUEUED)
    failures = [(array("EXEC"), reply) for reply in (b"*-1\r\n", b"_\r\n", b"-EXECABORT\r\n")]
    failures.append((array("DISCARD"), OK))
    if at == "INCR":
        failures.append((array("EXEC"), b"*2\r\n_\r\n-WRONGTYPE\r\n"))
    script = [exchange for failure in failures for exchange in (queue, failure)]
    assert run(at, *script, queue, (array("EXEC"), b"*2\r\n_\r\n:1\r\n")) == hit(request_hit)


def test_pushes_and_attributes_are_not_replies() -> None:
    overhead = array("invalidate a", b">") + b"|1\r\n+ttl\r\n:3\r\n"
    assert run("INCR", (array("INCR n"), overhead), (b"", b":1\r\n")) == hit("INCR n")


@pytest.mark.parametrize("kind", [b"*", b">"])
def test_subscriptions_have_one_confirmation_for_each_channel(kind: bytes) -> None:
    def events(*lines: str) -> bytes:
        return b"".join(array(line, kind) for line in lines)

    subscribe = (array("SUBSCRIBE a b"), events("subscribe a 1", "subscribe b 2"))
    leave = (
        array("UNSUBSCRIBE") + array("LRANGE list 0 -1"),
        events("message a hello", "unsubscribe a 1", "unsubscribe b 0"),
    )
    assert run("list", subscribe, leave, (b"", array("message a b"))) == hit("LRANGE list 0 -1")


def test_a_password_is_not_quoted() -> None:
    assert run("AUTH", (array("AUTH secret"), OK)) == hit("AUTH")


NIL, ZERO, STREAM, ENTRIES = b"$-1\r\n", b":0\r\n", b"$1\r\nk\r\n", b"*1\r\n" + array("1-0 a")


@pytest.mark.long
@pytest.mark.parametrize(
    ("command", "reply", "fires"),
    [
        ("BLMOVE k b LEFT RIGHT 1", b"*-1\r\n", False),
        ("LPOP k", b"_\r\n", False),
        ("LPOP k", b"$0\r\n\r\n", True),
        ("ZPOPMIN k", b"*0\r\n", False),
        ("HGETALL k", b"%0\r\n", False),
        ("SET k 1 NX", NIL, False),
        ("SET k 1 GET", NIL, True),
        ("SET k 1 nx get", NIL, True),
        ("SET k 1 NX GET", STREAM, False),
        ("SET k 1 XX GET", NIL, False),
        ("SET k get XX", OK, True),
        ("SETNX k 1", ZERO, False),
        ("SADD k a", b":10\r\n", True),
        ("LINSERT k BEFORE a b", b":-1\r\n", False),
        ("DECR k", ZERO, True),
        ("HSET k a 1", ZERO, True),
        ("SINTERSTORE k a b", ZERO, True),
        ("ZADD k 1 ch", ZERO, True),
        ("ZADD k GT CH 1 a", ZERO, False),
        ("EVALSHA 0a 1 k", NIL, True),
        ("XREADGROUP GROUP g c STREAMS k 0", b"*1\r\n*2\r\n" + STREAM + b"*0\r\n", False),
        ("XREADGROUP GROUP g c STREAMS k 0", b"%1\r\n" + STREAM + b"*0\r\n", False),
        ("XREADGROUP GROUP g c STREAMS k >", b"*1\r\n*2\r\n" + STREAM + ENTRIES, True),
        ("XREADGROUP GROUP g c STREAMS k >", b"%1\r\n" + STREAM + ENTRIES, True),
        ("XAUTOCLAIM k g c 9 0", b"*3\r\n$3\r\n0-0\r\n*0\r\n*0\r\n", False),
        ("XAUTOCLAIM k g c 9 0", b"*3\r\n$3\r\n0-0\r\n" + ENTRIES + b"*0\r\n", True),
    ],
)
def test_a_command_fires_unless_its_reply_shows_no_effect(
    command: str, reply: bytes, fires: bool
) -> None:
    assert bool(run("k", (array(command), reply)).occasion) == fires
    queue = (array("MULTI") + array(command), OK + QUEUED)
    for at in ("k", "EXEC", "COMMIT after k"):
        assert bool(run(at, queue, (array("EXEC"), b"*1\r\n" + reply)).occasion) == fires

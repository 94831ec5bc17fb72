"""When a kill trigger fires on a PostgreSQL connection."""

import pytest

from tests.support.harness.wire import Exchange, Outcome, hit, play

INSERT = "INSERT INTO orders VALUES ($1)"


def message(kind: str, body: bytes = b"") -> bytes:
    return kind.encode() + (len(body) + 4).to_bytes(4) + body


def done(tag: str) -> bytes:
    return message("C", tag.encode() + b"\0")


def query(sql: str, *replies: bytes) -> Exchange:
    return message("Q", sql.encode() + b"\0"), b"".join(replies)


def parse(sql: str, name: bytes = b"") -> bytes:
    return message("P", name + b"\0" + sql.encode() + b"\0\0\0")


def execute(name: bytes = b"", value: bytes = b"tea") -> bytes:
    bind = b"\0" + name + b"\0" + b"\0\1\0\0" + b"\0\1" + len(value).to_bytes(4) + value + b"\0\0"
    return message("B", bind) + message("D", b"P\0") + message("E", bytes(5))


SYNC, FLUSH, ERROR, ROW = message("S"), message("H"), message("E", b"SERROR\0\0"), message("D")
PARSED, BOUND, INSERTED = message("1"), message("2") + message("n"), done("INSERT 0 1")
IDLE, IN_BLOCK, FAILED = (message("Z", status) for status in (b"I", b"T", b"E"))
LOGIN = [
    (message("", (80877103).to_bytes(4)), b"N"),
    (message("", b"\0\3\0\0user\0lab\0\0"), message("R", b"\0\0\0\3")),
    (message("p", b"commit\0"), message("R", bytes(4)) + message("K", bytes(8)) + IDLE),
]
BEGIN = query("BEGIN ISOLATION LEVEL READ COMMITTED", done("BEGIN"), IN_BLOCK)
PREPARE = (parse(INSERT, b"s1") + message("D", b"Ss1\0") + FLUSH, PARSED + message("n"))


def run(at: str, *exchanges: Exchange) -> Outcome:
    return play("postgresql", at, LOGIN, *exchanges)


@pytest.mark.parametrize("commit", ["commit", "END", "/* done; */ COMMIT"])
def test_commit_matches_only_the_command(commit: str) -> None:
    insert = query("INSERT INTO t (commit_sha) VALUES ('; commit')", INSERTED, IN_BLOCK)
    assert run("COMMIT", BEGIN, insert, query(commit, done("COMMIT"), IDLE)) == hit(commit)


def test_a_commit_that_commits_nothing_does_not_fire() -> None:
    aborted = query("SELECT 1 / 0", ERROR, FAILED), query("COMMIT", done("ROLLBACK"), IDLE)
    refused, stray = query("COMMIT", ERROR, IDLE), query("COMMIT", done("COMMIT"), IDLE)
    assert not run("COMMIT", BEGIN, *aborted, BEGIN, refused, stray).occasion


@pytest.mark.parametrize("at", ["insert", "INSERT INTO orders", "orders", "tea"])
def test_a_prepared_statement_fires_when_it_is_executed(at: str) -> None:
    executed = (execute(b"s1") + SYNC, BOUND + ROW + INSERTED + IDLE)
    assert run(at, PREPARE, executed) == hit(INSERT, BOUND)
    assert play("postgresql", at, [*LOGIN, PREPARE], executed) == hit(INSERT, BOUND)


def test_an_autocommit_statement_that_fails_at_its_sync_does_not_fire() -> None:
    failed = (execute(b"s1") + SYNC, BOUND + INSERTED + ERROR + IDLE)
    assert not run("INSERT", PREPARE, failed).occasion


def test_a_client_that_flushes_gets_the_result_but_not_the_answer_to_its_sync() -> None:
    flushed = (execute(b"s1") + FLUSH, BOUND + INSERTED)
    assert run("INSERT", PREPARE, flushed, (SYNC, IDLE)) == hit(INSERT)
    assert run("INSERT", BEGIN, PREPARE, flushed) == hit(INSERT, BOUND)


def test_a_query_string_takes_effect_at_its_end() -> None:
    sql = "SELECT $a$;$a$; DELETE FROM t; SELECT 2"
    first, deleted = done("SELECT 1"), done("DELETE 1")
    undone, kept = query(sql, first, deleted, ERROR, IDLE), query(sql, first, deleted, first, IDLE)
    rolled_back = query("DELETE FROM t; ROLLBACK", deleted, done("ROLLBACK"), IDLE)
    assert run("DELETE", undone, rolled_back, kept) == hit("DELETE FROM t", first)


def test_a_pipeline_skips_to_its_sync_after_an_error() -> None:
    skipped = parse("nonsense") + execute() + execute(b"s1") + SYNC
    requests = skipped + execute(b"s1", b"milk") + SYNC + execute(b"s1") + SYNC
    earlier = ERROR + IDLE + BOUND + INSERTED + IDLE + BOUND
    assert run("tea", PREPARE, (requests, earlier + INSERTED + IDLE)) == hit(INSERT, earlier)


def test_the_sync_before_the_data_of_a_copy_has_no_reply() -> None:
    start = (parse("COPY t FROM STDIN") + execute() + SYNC, PARSED + BOUND + message("G"))
    data = (message("d", b"1\n") + message("c") + SYNC, done("COPY 1") + IDLE)
    assert run("COPY", start, data) == hit("COPY t FROM STDIN")
    later = query("DELETE FROM t", done("DELETE 1"), IDLE)
    assert run("DELETE", start, data, later) == hit("DELETE FROM t")


def test_the_sql_command_prepare_does_not_execute_its_statement() -> None:
    prepare = query(f"PREPARE add AS {INSERT}", done("PREPARE"), IDLE)
    assert run("orders", prepare, query("EXECUTE add(1)", INSERTED, IDLE)) == hit("EXECUTE add(1)")

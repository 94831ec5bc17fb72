"""The rule by which the text of a kill trigger selects SQL statements."""

import pytest

from replication.addons.service.wire.pattern import Command, Pattern
from replication.addons.service.wire.sql import POSTGRESQL_TOKENS, SqlSession, match_statement


@pytest.mark.parametrize(
    ("at", "sql", "is_match"),
    [
        ("COMMIT;", "commit", True),
        ("COMMIT", "CREATE TEMP TABLE t () ON COMMIT DROP", False),
        ("COMMIT", "DO $$ BEGIN NULL; COMMIT; END $$", False),
        ("COMMIT", "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; END", False),
        ("COMMIT", r"SELECT E'\'; COMMIT' -- ; COMMIT", False),
        ("BEGIN", "START TRANSACTION", True),
        ("UPDATE", "SELECT * FROM t FOR UPDATE", False),
        ("DELETE", "WITH gone AS (DELETE FROM t RETURNING *) SELECT * FROM gone", True),
        ("INSERT INTO orders", 'insert\n  into "orders" values (1)', True),
        ("INSERT INTO orders", "INSERT INTO orders_archive VALUES (1)", False),
        ("SET balance", "UPDATE t SET balance=1", True),
        ("order", "SELECT * FROM orders", False),
        ("cart:", "SELECT 'cart:1'", True),
        ("KÄSE", "SELECT 'käse'", True),
    ],
)
def test_a_text_matches_a_command_or_whole_words(at: str, sql: str, is_match: bool) -> None:
    pattern = Pattern(at)
    commands = SqlSession(POSTGRESQL_TOKENS).commands(sql, "", pattern)
    assert any(match_statement(pattern, command) for command in commands) == is_match


def test_a_quote_is_one_short_printable_line() -> None:
    assert Command("a\n\x1b" + "b" * 500, ()).quote() == f'"a ?{"b" * 117}..."'

"""Removes passwords from the texts that a run on an attached cluster records.

These are the errors of servers and drivers, the commands that restore the cluster, and the lines in
which a command says what it did instead of its fault. Other output goes only to ``command_log``.
"""

import os
import re
from collections.abc import Iterable
from functools import cache

MASK = "***"
# The names from which tools read a secret, such as PGPASSWORD, MYSQL_PWD and REDISCLI_AUTH.
_SECRET_VARIABLE = re.compile(r"(PASSWORD|PASSWD|PASS|_PWD|_AUTH|SECRET|TOKEN)$", re.IGNORECASE)
_SWITCH_VALUES = ("0", "1", "true", "false", "yes", "no", "on", "off")  # as in USE_AUTH=1
# What precedes a password in a URL, in a connection string and on a command line.
_LABELLED_PASSWORD = re.compile(
    r"""(?P<url>://[^\s:/@]*:)[^\s/]+(?=@)"""
    r"""|(?P<key>password=|--password[ ]+)(?:'[^'\n]*'|"[^"\n]*"|\S+)""",
    re.IGNORECASE,
)


def mask_passwords(text: str, variables: Iterable[str]) -> str:
    """Return ``text`` with MASK in place of each password.

    The passwords are the values of the environment ``variables``, and of other variables whose
    names suggest a secret. They are also found where a URL, a shell, SQL, JSON or Python has
    escaped them. Any other password is found only where the text labels it, as in ``password=...``.
    """
    names = {*variables}
    for name, value in os.environ.items():
        if _SECRET_VARIABLE.search(name) and value.lower() not in _SWITCH_VALUES:
            names.add(name)
    # Messages lose the white space and the full stop at their ends.
    passwords = {os.environ.get(name, "").strip().strip(".") for name in names} - {""}
    # The longest comes first, because it may contain another.
    for password in sorted(passwords, key=len, reverse=True):
        text = _password_pattern(password).sub(MASK, text)
    return _LABELLED_PASSWORD.sub(lambda found: (found["url"] or found["key"]) + MASK, text)


@cache
def _password_pattern(password: str) -> re.Pattern[str]:
    return re.compile("".join(map(_character_pattern, password)))


def _character_pattern(character: str) -> str:
    """Return a pattern for a character, and for the ways in which programs escape it."""
    if character.isascii() and character.isalnum():
        return character
    data = os.fsencode(character)
    units = character.encode("utf-16-be", "surrogatepass").hex(" ", 2).split()
    forms = [
        "".join(f"%{byte:02x}" for byte in data),  # in a URL
        "".join(rf"\\x{byte:02x}" for byte in data),  # in Python's bytes
        "".join(rf"\\u{unit}" for unit in units),  # in JSON
        rf"\\{{0,3}}{re.escape(character)}",
    ]
    if character == "'":
        forms = [r"'\\''", "'\"'\"'", "''", *forms]  # in shells and in SQL
    elif character == " ":
        forms.append(r"\+")  # in a query string
    return f"(?i:{'|'.join(forms)})"

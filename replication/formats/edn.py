"""The subset of EDN that histories need (github.com/edn-format/edn), with error positions.

Most maps and vectors of a history contain only scalars, which ``str.split`` separates faster than
any regular expression. So such a collection is one token, as is a run of scalars.
"""

import re
from collections.abc import Iterator
from typing import Any

from replication.errors import ConfigError

_TOKEN = re.compile(
    r"""[\s,]*+(?:
    (?P<flat>\{[^"\#;\\^()\[\]{}]*+\}|\[[^"\#;\\^()\[\]{}]*+\])
    |(?P<scalars>[^\s,"\#;\\^()\[\]{}](?:[^"\#;\\^()\[\]{}]++|(?<![\s,])\#)*+)
    |(?P<open>\#\{|[\[({])|(?P<close>[\])}])
    |"(?P<text>(?:[^"\\]++|\\.)*+)"|\\(?P<char>\w+|.)
    |(?P<dropped>\#_|\^)  # with the form after it
    |(?P<symbolic>\#\#\w+)  # ##NaN, ##Inf
    |(?P<ignored>;[^\n]*|\#[A-Za-z][\w.\-/]*)  # a comment, a tag
    |(?P<broken>.))""",
    re.VERBOSE | re.DOTALL,
)
_CLOSES = {"[": "]", "(": ")", "{": "}", "#{": "}"}
_NUMBER = re.compile(r"([+-]?\d+)(\.\d*)?([eE][+-]?\d+)?[NM]?", re.ASCII)
_NAMED = {"nil": None, "true": True, "false": False}
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r", "\\": "\\", '"': '"'}
_DEPTH_MAX = 100
_DIGITS_MAX = 4_000  # Python limits int(); longer numbers stay strings, and remain distinct
_SCALARS_KEPT_MAX = 100_000


class EdnError(ConfigError):
    """Invalid EDN. ``reason`` is the message without its location."""

    def __init__(self, location: str, reason: str) -> None:
        super().__init__([f"{location}: {reason}"])
        self.reason = reason


class Reader:
    """Parses the EDN forms of a text in sequence.

    A keyword keeps its colon, so ``:a`` is not ``"a"``. Tags are dropped.
    """

    def __init__(self, text: str, place: str) -> None:
        self._text = text
        self._place = place
        self._tokens = _TOKEN.finditer(text)
        self._scalar = _Scalars(_NAMED).__getitem__

    def first(self) -> Any:
        """Return the first form, None if there is none."""
        forms: list[Any] = []
        for token in self._tokens:
            self._take(token, forms, 0)
            if forms:
                return forms[0]
        return None

    def records(self) -> Iterator[tuple[int, Any]]:
        """Yield (line, form) for each form at the top level or in a top-level vector or list."""
        line, counted = 1, 0
        enclosing: list[re.Match[str]] = []
        forms: list[Any] = []
        for token in self._tokens:
            if token.lastgroup == "open" and token["open"] in ("[", "("):
                enclosing.append(token)
            elif enclosing and token.lastgroup == "close":
                self._close(enclosing.pop(), token)
            else:
                self._take(token, forms, 0)
                at = token.start(token.lastindex or 0)
                line += self._text.count("\n", counted, at)
                counted = at
                for form in forms:
                    yield line, form
                forms.clear()
        if enclosing:
            raise self._endless(enclosing[-1])

    def _take(self, token: re.Match[str], forms: list[Any], depth: int) -> None:
        """Append the zero or more forms that start at ``token`` to ``forms``."""
        match token.lastgroup:
            case "flat":
                text = token["flat"]
                inner = [*self._scalars(text[1:-1])]
                forms.append(self._map(token, inner) if text[0] == "{" else tuple(inner))
            case "scalars":
                forms += self._scalars(token["scalars"])
            case "open":
                forms.append(self._collection(token, depth + 1))
            case "text":
                forms.append(re.sub(r"\\(.)", _unescaped, token["text"], flags=re.DOTALL))
            case "char":
                forms.append(token["char"])
            case "symbolic":
                forms.append(token["symbolic"])
            case "dropped":
                forms += self._after_dropped(token, depth)
            case "close":
                raise self._problem(token, f"unmatched {token['close']!r}, expected a value")
            case "broken":
                char = token["broken"]
                message = "unterminated string" if char == '"' else f"unexpected character {char!r}"
                raise self._problem(token, f"{message}, expected an EDN value")

    def _after_dropped(self, token: re.Match[str], depth: int) -> list[Any]:
        """Skip the forms that ``token`` discards; return any further forms parsed with them.

        ``#_ #_ a b`` discards both forms, so counting the markers is enough.
        """
        dropped, following = 1, list[Any]()
        while len(following) < dropped:
            next_token = self._next(token)
            if next_token.lastgroup == "dropped":
                dropped += 1
            else:
                self._take(next_token, following, depth)
        return following[dropped:]

    def _collection(self, opening: re.Match[str], depth: int) -> Any:
        if depth > _DEPTH_MAX:
            raise self._problem(opening, f"nested more than {_DEPTH_MAX} levels deep")
        forms: list[Any] = []
        for token in self._tokens:
            if token.lastgroup == "close":
                break
            self._take(token, forms, depth)
        else:
            raise self._endless(opening)
        self._close(opening, token)
        if opening["open"] == "#{":
            return frozenset(map(hashable, forms))
        return self._map(opening, forms) if opening["open"] == "{" else tuple(forms)

    def _scalars(self, text: str) -> Iterator[Any]:
        return map(self._scalar, text.replace(",", " ").split())

    def _map(self, opening: re.Match[str], forms: list[Any]) -> dict[Any, Any]:
        if len(forms) % 2:
            raise self._problem(opening, "a map has a key without a value")
        try:
            return dict(zip(forms[::2], forms[1::2], strict=True))
        except TypeError:
            return dict(zip(map(hashable, forms[::2]), forms[1::2], strict=True))

    def _next(self, inside: re.Match[str]) -> re.Match[str]:
        """Return the next token. Raises ConfigError, located at ``inside``, if the text ends."""
        token = next(self._tokens, None)
        if token is None:
            raise self._endless(inside)
        return token

    def _close(self, opening: re.Match[str], closing: re.Match[str]) -> None:
        expected = _CLOSES[opening["open"]]
        if closing["close"] != expected:
            raise self._problem(closing, f"found {closing['close']!r}, expected {expected!r}")

    def _endless(self, token: re.Match[str]) -> ConfigError:
        message = f"unexpected end of file after this {token[token.lastindex or 0]!r}"
        return self._problem(token, message)

    def _problem(self, token: re.Match[str], words: str) -> ConfigError:
        at = token.start(token.lastindex or 0)
        line = self._text.count("\n", 0, at) + 1
        column = at - self._text.rfind("\n", 0, at)
        return EdnError(f"{self._place}:{line}: column {column}", words)


class _Scalars(dict[str, Any]):
    """Cache of parsed scalars by their text: a history mostly repeats the same few."""

    def __missing__(self, text: str) -> Any:
        number = _NUMBER.fullmatch(text)
        value: Any = text
        if number is not None and len(text) <= _DIGITS_MAX:
            is_integer = number[2] is None and number[3] is None
            value = int(number[1]) if is_integer else float(text.rstrip("NM"))
        if len(self) < _SCALARS_KEPT_MAX:
            self[text] = value
        return value


def _unescaped(escape: re.Match[str]) -> str:
    return _ESCAPES.get(escape[1], escape[1])


def hashable(value: Any) -> Any:
    """Return a hashable equivalent of a form, for use as a set element or map key."""
    if isinstance(value, dict):
        return tuple(sorted(map(hashable, value.items()), key=str))
    if isinstance(value, list | tuple):
        return tuple(map(hashable, value))
    return value


class Keyword(str):
    """A string that is written as an EDN keyword, without quotes."""

    __slots__ = ()


def text_of(value: Any) -> str:
    """Return a plain value as EDN. Strings are quoted, and map keys become keywords."""
    match value:
        case Keyword():
            return f":{value}"
        case None:
            return "nil"
        case bool():
            return "true" if value else "false"
        case str():
            escaped = value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
            return f'"{escaped}"'
        case list() | tuple():
            return f"[{' '.join(map(text_of, value))}]"
        case dict():
            return "{" + ", ".join(f":{name} {text_of(item)}" for name, item in value.items()) + "}"
    return str(value)

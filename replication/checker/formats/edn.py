"""Parser and writer for the subset of EDN that Jepsen histories use.

EDN is specified at github.com/edn-format/edn. Syntax errors include the line and column.

Most maps and vectors of a history contain only scalars, which ``str.split`` separates faster than
any regular expression. The tokenizer therefore treats such a collection, or a sequence of scalars,
as a single token.
"""

import re
from collections.abc import Iterator
from typing import Any

from replication.errors import ConfigError
from replication.util.nesting import DEPTH_MAX, TOO_DEEP

_TOKEN = re.compile(
    r"""[\s,]*+(?:
    (?P<flat>\{[^"\#;\\^()\[\]{}]*+\}|\[[^"\#;\\^()\[\]{}]*+\])
    |(?P<scalars>[^\s,"\#;\\^()\[\]{}](?>(?:[^"\#;\\^()\[\]{}]++|(?<![\s,])\#)*))
    |(?P<open>\#\{|[\[({])|(?P<close>[\])}])
    |"(?P<text>(?>(?:[^"\\]++|\\.)*))"|\\(?P<char>\w+|.)
    |(?P<dropped>\#_|\^)  # with the form after it
    |(?P<symbolic>\#\#\w+)  # ##NaN, ##Inf
    |(?P<ignored>;[^\n]*|\#[A-Za-z][\w.\-/]*)  # a comment, a tag
    |(?P<broken>.)
    |\Z)  # otherwise trailing whitespace would be scanned again from each of its characters""",
    re.VERBOSE | re.DOTALL,
)
_CLOSING_BRACKETS = {"[": "]", "(": ")", "{": "}", "#{": "}"}
_NUMBER = re.compile(r"([+-]?\d+)(\.\d*)?([eE][+-]?\d+)?[NM]?", re.ASCII)
_LITERALS = {"nil": None, "true": True, "false": False}
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r", "\\": "\\", '"': '"'}
_DIGITS_MAX = 4_000  # Python limits int(); longer numbers stay strings, and remain distinct
_CACHED_SCALARS_MAX = 100_000


class EdnError(ConfigError):
    """Invalid EDN. ``reason`` is the message without its location."""

    def __init__(self, location: str, reason: str) -> None:
        super().__init__([f"{location}: {reason}"])
        self.reason = reason


class EdnReader:
    """Parses the EDN forms of a text in sequence.

    A keyword keeps its colon, so ``:a`` is not ``"a"``. Tags are dropped.
    """

    def __init__(self, text: str, place: str) -> None:
        self._text = text
        self._place = place
        self._tokens = _TOKEN.finditer(text)
        self._scalar = _ScalarCache(_LITERALS).__getitem__

    def first_form(self) -> Any:
        """Parse and return the first EDN value in the text, or None if the text has no value."""
        forms: list[Any] = []
        for token in self._tokens:
            self._parse_token(token, forms, 0)
            if forms:
                return forms[0]
        return None

    def records(self) -> Iterator[tuple[int, Any]]:
        """Yield (line number, value) for each EDN value in the text.

        The elements of a top-level vector or list are yielded one by one.
        """
        line, counted = 1, 0
        enclosing: list[re.Match[str]] = []
        forms: list[Any] = []
        for token in self._tokens:
            if token.lastgroup == "open" and token["open"] in ("[", "("):
                enclosing.append(token)
                if len(enclosing) > DEPTH_MAX:
                    raise self._syntax_error(token, TOO_DEEP)
            elif enclosing and token.lastgroup == "close":
                self._check_closing(enclosing.pop(), token)
            else:
                self._parse_token(token, forms, 0)
                at = token.start(token.lastindex or 0)
                line += self._text.count("\n", counted, at)
                counted = at
                for form in forms:
                    yield line, form
                forms.clear()
        if enclosing:
            raise self._unterminated_error(enclosing[-1])

    def _parse_token(self, token: re.Match[str], parsed_values: list[Any], depth: int) -> None:
        """Parse the EDN values that start at ``token``; append them to ``parsed_values``."""
        match token.lastgroup:
            case "flat":
                text = token["flat"]
                inner = [*self._parse_scalars(text[1:-1])]
                form = self._build_map(token, inner) if text[0] == "{" else tuple(inner)
                parsed_values.append(form)
            case "scalars":
                parsed_values += self._parse_scalars(token["scalars"])
            case "open":
                parsed_values.append(self._parse_collection(token, depth + 1))
            case "text":
                parsed_values.append(re.sub(r"\\(.)", _unescape, token["text"], flags=re.DOTALL))
            case "char" | "symbolic" as group:
                parsed_values.append(token[group])
            case "dropped":
                parsed_values += self._skip_discarded(token, depth)
            case "close":
                raise self._syntax_error(token, f"unmatched {token['close']!r}, expected a value")
            case "broken":
                char = token["broken"]
                message = "unterminated string" if char == '"' else f"unexpected character {char!r}"
                raise self._syntax_error(token, f"{message}, expected an EDN value")

    def _skip_discarded(self, token: re.Match[str], depth: int) -> list[Any]:
        """Skip the EDN values that follow a discard marker (``#_``) or metadata marker (``^``).

        One token can hold several scalars, so values after the skipped ones may be parsed too;
        those values are returned. Each marker skips one value: ``#_ #_ a b`` skips both.
        """
        dropped, following = 1, list[Any]()
        while len(following) < dropped:
            next_token = next(self._tokens, None)
            if next_token is None:
                raise self._unterminated_error(token)
            if next_token.lastgroup == "dropped":
                dropped += 1
            else:
                self._parse_token(next_token, following, depth)
        return following[dropped:]

    def _parse_collection(self, opening: re.Match[str], depth: int) -> Any:
        if depth > DEPTH_MAX:
            raise self._syntax_error(opening, TOO_DEEP)
        forms: list[Any] = []
        for token in self._tokens:
            if token.lastgroup == "close":
                break
            self._parse_token(token, forms, depth)
        else:
            raise self._unterminated_error(opening)
        self._check_closing(opening, token)
        if opening["open"] == "#{":
            return frozenset(map(to_hashable, forms))
        return self._build_map(opening, forms) if opening["open"] == "{" else tuple(forms)

    def _parse_scalars(self, text: str) -> Iterator[Any]:
        return map(self._scalar, text.replace(",", " ").split())

    def _build_map(self, opening: re.Match[str], forms: list[Any]) -> dict[Any, Any]:
        if len(forms) % 2:
            raise self._syntax_error(opening, "a map has a key without a value")
        try:
            return dict(zip(forms[::2], forms[1::2], strict=True))
        except TypeError:
            return dict(zip(map(to_hashable, forms[::2]), forms[1::2], strict=True))

    def _check_closing(self, opening: re.Match[str], closing: re.Match[str]) -> None:
        expected = _CLOSING_BRACKETS[opening["open"]]
        if closing["close"] != expected:
            raise self._syntax_error(closing, f"found {closing['close']!r}, expected {expected!r}")

    def _unterminated_error(self, token: re.Match[str]) -> ConfigError:
        message = f"unexpected end of file after this {token[token.lastindex or 0]!r}"
        return self._syntax_error(token, message)

    def _syntax_error(self, token: re.Match[str], message: str) -> ConfigError:
        at = token.start(token.lastindex or 0)
        line = self._text.count("\n", 0, at) + 1
        column = at - self._text.rfind("\n", 0, at)
        return EdnError(f"{self._place}:{line}: column {column}", message)


class _ScalarCache(dict[str, Any]):
    """Parses the text of a scalar on first use: a history mostly repeats the same few."""

    def __missing__(self, text: str) -> Any:
        number = _NUMBER.fullmatch(text)
        value: Any = text
        if number is not None and len(text) <= _DIGITS_MAX:
            is_integer = number[2] is None and number[3] is None
            value = int(number[1]) if is_integer else float(text.rstrip("NM"))
        if len(self) < _CACHED_SCALARS_MAX:
            self[text] = value
        return value


def _unescape(escape: re.Match[str]) -> str:
    return _ESCAPES.get(escape[1], escape[1])


def to_hashable(value: Any) -> Any:
    """Return a parsed EDN value with its maps and lists converted to tuples, so it is hashable."""
    if isinstance(value, dict):
        return tuple(sorted(map(to_hashable, value.items()), key=str))
    if isinstance(value, list | tuple):
        return tuple(map(to_hashable, value))
    return value


class Keyword(str):
    """A string that is written as an EDN keyword, without quotes."""

    __slots__ = ()


def to_edn(value: Any) -> str:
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
            return f"[{' '.join(map(to_edn, value))}]"
        case dict():
            return "{" + ", ".join(f":{name} {to_edn(item)}" for name, item in value.items()) + "}"
    return str(value)

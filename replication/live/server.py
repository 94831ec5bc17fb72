"""Local HTTP server for the live page and its engines.

Every user account on a machine can reach its loopback addresses. So the page's URL contains a
secret key, and no engine request is served without it.
"""

import json
import secrets
import sys
from collections import OrderedDict
from collections.abc import Callable, Sequence
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib.resources import files
from os import geteuid
from pathlib import Path
from socket import inet_aton
from threading import Lock
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import parse_qs, urlencode, urlsplit

from replication.live.engine import Engine, Stage
from replication.live.library import Installed

if TYPE_CHECKING:
    from replication.live.failure_replay import Failure

PAGE: Final = files("replication.live") / "page"
TYPES: Final = {
    "html": "text/html; charset=utf-8",
    "css": "text/css; charset=utf-8",
    "js": "text/javascript; charset=utf-8",
}
LOOPBACK: Final = ("127.0.0.1", "localhost", "[::1]")
QUESTION_BYTES_MAX: Final = 1 << 20
ESTABLISHED: Final = "01"  # connection state in /proc/net/tcp
NO_KEY: Final = b"Missing key: open the full URL that `replication live` printed."
SHOWS_MAX: Final = 4  # pages open at once; the least recently used one is evicted


def query(scenario: str, seed: int | None, overrides: Sequence[str]) -> str:
    """Return the URL fragment that opens the page with this scenario, seed and overrides."""
    wanted = [
        ("scenario", scenario),
        ("seed", "" if seed is None else str(seed)),
        *(("set", override) for override in overrides),
    ]
    chosen = urlencode([(name, value) for name, value in wanted if value])
    return f"#{chosen}" if chosen else ""


def is_own_account(one: tuple[str, int], other: tuple[str, int]) -> bool:
    """Return whether the kernel says that a connection was opened by this account."""
    ends = [
        f"{int.from_bytes(inet_aton(host), sys.byteorder):08X}:{port:04X}"
        for host, port in (one, other)
    ]
    try:
        rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    except OSError:
        return False
    wanted = [*ends, ESTABLISHED]
    return any(row[1:4] == wanted and row[7] == str(geteuid()) for row in rows)


class Server(ThreadingHTTPServer):
    """Serves the pages of one user."""

    daemon_threads = True

    def __init__(
        self,
        port: int = 0,
        real: Callable[[], Stage] | None = None,
        failure: "Failure | None" = None,
    ) -> None:
        """``real`` starts a show of real clusters; only one such show runs at a time."""
        super().__init__(("127.0.0.1", port), Handler)
        self.key: Final = secrets.token_urlsafe()
        self._real, self._failure = real, failure
        self._shows_max = SHOWS_MAX if real is None else 1
        self._engines: OrderedDict[str, Engine] = OrderedDict()
        # A simulation installs its own event loop in its thread, so run one at a time.
        self._busy = Lock()

    @property
    def origin(self) -> str:
        """The page's URL without the key, safe for a command line that other users can see."""
        return f"http://127.0.0.1:{self.server_port}/"

    @property
    def address(self) -> str:
        """The page's URL with the key."""
        return f"{self.origin}?{urlencode({'key': self.key})}"

    def answer(self, page: str, question: Any) -> dict[str, Any]:
        """Pass a request to the engine of ``page``, creating one for an "open" request."""
        with self._busy:
            if page not in self._engines:
                if not isinstance(question, dict) or "open" not in question:
                    return {"error": "Another page has taken over. Reload this page to continue."}
                while len(self._engines) >= self._shows_max:
                    self._engines.popitem(last=False)[1].close()
                self._engines[page] = Engine(Installed(), self._real, self._failure)
            self._engines.move_to_end(page)
            return self._engines[page].answer(question)

    def server_close(self) -> None:
        """Close the socket and stop the clusters of every page."""
        super().server_close()
        with self._busy:
            for engine in self._engines.values():
                engine.close()
            self._engines.clear()


class Handler(BaseHTTPRequestHandler):
    """Handles one request. Any website can reach a local port, so other origins are refused."""

    server: Server
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        """Serve a static file of the page."""
        url = urlsplit(self.path)
        name = url.path.removeprefix("/") or "index.html"
        kind = TYPES.get(name.rpartition(".")[2])
        if not self._is_ours():
            return
        if name == "index.html" and not self._has_key(*parse_qs(url.query).get("key", ())):
            self._hand_key()
            return
        if "/" in name or kind is None or not (PAGE / name).is_file():
            self._send(HTTPStatus.NOT_FOUND, TYPES["html"], b"Page not found.")
            return
        self._send(HTTPStatus.OK, kind, (PAGE / name).read_bytes())

    def do_POST(self) -> None:
        """Answer an engine request."""
        if not self._is_ours():
            return
        size = int(self.headers.get("Content-Length") or 0)
        if urlsplit(self.path).path != "/engine" or not 0 < size <= QUESTION_BYTES_MAX:
            self._send(HTTPStatus.NOT_FOUND, TYPES["html"], b"POST a JSON body to /engine.")
            return
        if not self._has_key(self.headers.get("X-Key", "")):
            self.close_connection = True  # the request body is left unread
            self._send(HTTPStatus.FORBIDDEN, TYPES["html"], NO_KEY)
            return
        try:
            question = json.loads(self.rfile.read(size))
        except ValueError:
            self._send(
                HTTPStatus.BAD_REQUEST, TYPES["html"], b"The request body is not valid JSON."
            )
            return
        answer = self.server.answer(self.headers.get("X-Page", ""), question)
        body = json.dumps(answer, separators=(",", ":")).encode()
        self._send(HTTPStatus.OK, "application/json", body)

    def _is_ours(self) -> bool:
        host = self.headers.get("Host", "").rpartition(":")[0]
        origin = self.headers.get("Origin")
        ours = origin is None or origin == f"http://{self.headers.get('Host')}"
        if host in LOOPBACK and ours:
            return True
        self.close_connection = True
        self._send(HTTPStatus.FORBIDDEN, TYPES["html"], b"Only local pages are allowed.")
        return False

    def _has_key(self, *keys: str) -> bool:
        return any(secrets.compare_digest(key.encode(), self.server.key.encode()) for key in keys)

    def _hand_key(self) -> None:
        """Give the key to the browser that ``replication live`` opened, and to no other account."""
        if is_own_account(self.client_address, ("127.0.0.1", self.server.server_port)):
            self._send(HTTPStatus.SEE_OTHER, TYPES["html"], b"", Location=self.server.address)
        else:
            self._send(HTTPStatus.FORBIDDEN, TYPES["html"], NO_KEY)

    def _send(self, status: HTTPStatus, kind: str, body: bytes, **headers: str) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("X-Frame-Options", "DENY")  # prevents clickjacking
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Cache-Control", "no-store")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Suppress request logging, so that the URL stays visible in the terminal."""

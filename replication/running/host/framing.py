"""TCP connections between nodes that carry length-prefixed frames (``peer.proto``)."""

import asyncio
from collections.abc import Callable

from google.protobuf.message import DecodeError

HELLO_BYTES_MAX = 1024  # frame size limit before authentication


class FramedConnection(asyncio.Protocol):
    """One end of a connection: splits the byte stream into length-prefixed frames."""

    transport: asyncio.Transport

    def __init__(self, on_frame: Callable[[bytes], None]) -> None:
        """``on_frame`` may raise DecodeError or ConnectionError to end the connection."""
        self.on_frame = on_frame
        self.frame_bytes_max = HELLO_BYTES_MAX
        self.ended: asyncio.Future[str] = asyncio.get_running_loop().create_future()  # the reason
        self._buffer = bytearray()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport  # type: ignore[assignment]  # uvloop's is no asyncio subclass

    def connection_lost(self, error: Exception | None) -> None:
        self.end(str(error or "the peer closed the connection"))

    def data_received(self, data: bytes) -> None:
        self._buffer += data
        try:
            while len(self._buffer) >= 4 and not self.ended.done():
                size = int.from_bytes(self._buffer[:4], "big")
                if size > self.frame_bytes_max:
                    reason = f"frame of {size} bytes exceeds the limit of {self.frame_bytes_max}"
                    raise ConnectionError(reason)
                if len(self._buffer) < 4 + size:
                    break
                frame = bytes(self._buffer[4 : 4 + size])
                del self._buffer[: 4 + size]
                self.on_frame(frame)
        except DecodeError:
            self.end("cannot decode the message for this backend")
        except ConnectionError as error:
            self.end(str(error))

    def write(self, frame: bytes) -> None:
        if not self.transport.is_closing():  # uvloop would raise; connection_lost is on its way
            self.transport.write(len(frame).to_bytes(4, "big") + frame)

    def end(self, reason: str) -> None:
        if not self.ended.done():
            self.ended.set_result(reason)


class OutboundConnection(FramedConnection):
    """A connection to a peer, which reports when its socket accepts data again."""

    def __init__(self, on_frame: Callable[[bytes], None], on_writable: Callable[[], None]) -> None:
        super().__init__(on_frame)
        self.is_writable = True
        self._on_writable = on_writable

    def pause_writing(self) -> None:
        self.is_writable = False

    def resume_writing(self) -> None:
        self.is_writable = True
        self._on_writable()

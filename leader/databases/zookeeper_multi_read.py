"""ZooKeeper's ``multiRead`` request (since 3.6, ZOOKEEPER-3402), which the Kazoo driver lacks.

It has the wire format of ``multi``: a header before each operation or result, and one at the end.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

ERROR_RESULT = -1  # the type of a result that holds an error code


@dataclass(frozen=True, slots=True)
class MultiRead:
    """A Kazoo request that reads several znodes at once."""

    paths: Sequence[str]
    type: ClassVar[int] = 22  # ZooDefs.OpCode.multiRead

    def send(self, client: Any) -> Any:
        """Send the request with a Kazoo ``client``, and return its asynchronous result."""
        result = client.handler.async_result()
        client._call(self, result)
        return result

    def serialize(self) -> bytearray:
        """Return the body of the request."""
        from kazoo.protocol.serialization import GetData, Transaction

        return bytearray(Transaction([GetData(path, None) for path in self.paths]).serialize())

    @staticmethod
    def deserialize(response: bytes, offset: int) -> list[bytes | None]:
        """Return the data of each znode in a ``response``; None if the znode does not exist."""
        from kazoo.exceptions import EXCEPTIONS, NoNodeError
        from kazoo.protocol.serialization import MultiHeader, int_struct, read_buffer, stat_struct

        values: list[bytes | None] = []
        while True:
            header, offset = MultiHeader.deserialize(response, offset)
            if header.done:
                return values
            if header.type == ERROR_RESULT:
                (code,) = int_struct.unpack_from(response, offset)
                if code != NoNodeError.code:
                    raise EXCEPTIONS[code]()
                values.append(None)
                offset += int_struct.size
            else:
                data, offset = read_buffer(response, offset)
                values.append(data or b"")
                offset += stat_struct.size

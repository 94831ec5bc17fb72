"""Lists the contents of a replica while the node keeps serving."""

import asyncio
from time import monotonic_ns

from replication.protocol import Core, InspectsKeys
from replication.v1 import control_pb2

SLICE_NS = 1_000_000  # the longest time for which a listing delays the node's other work


async def list_contents(core: Core) -> list[control_pb2.KeyContents]:
    """Return ``core.contents()``. The core takes its turns between slices of the listing."""
    contents = []
    try:
        until_ns = monotonic_ns() + SLICE_NS
        for entry in core.contents():
            contents.append(entry)
            if monotonic_ns() >= until_ns:
                await asyncio.sleep(0)
                until_ns = monotonic_ns() + SLICE_NS
    except (RuntimeError, LookupError):
        # This core's iterator does not survive a change of its keys. A bug is raised again here.
        return list(core.contents())
    return contents


async def inspect_key(core: Core, key: str) -> control_pb2.InspectKeyResponse:
    """Return what ``core`` stores for ``key``; without the values if it can only list its keys."""
    if isinstance(core, InspectsKeys):
        return core.inspect_key(key)
    response = control_pb2.InspectKeyResponse(omits_values=True)
    for entry in await list_contents(core):
        if entry.key == key:
            response.owners[:] = entry.owners
            versions = response.fallback_versions if entry.stand_in else response.versions
            versions.extend(entry.versions)
    return response

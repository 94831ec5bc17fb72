import asyncio
import sys

import replication
from replication.errors import Conflict

with replication.connect(sys.argv[1]) as store:
    store.put("order", b"new")
    store.compare_and_set("seat", None, b"ada")
    try:
        store.compare_and_set("seat", None, b"bob")
    except Conflict:
        print("taken by", store.get("seat").value)


async def count_clicks():
    async with replication.connect_async(sys.argv[1]) as store:
        await asyncio.gather(*(store.increment("clicks") for _ in range(5)))
        print((await store.get("clicks")).count, (await store.get("order")).value)


asyncio.run(count_clicks())

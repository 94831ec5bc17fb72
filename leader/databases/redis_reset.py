"""Finds and undoes what a test has changed in a Redis server or a Sentinel besides the keys.

The functions take redis-py clients.
"""

import contextlib
from collections.abc import Mapping
from typing import Any

ROLE_SETTINGS = "replicaof", "slaveof"  # a failover changes them
MASTER_SETTINGS = "quorum", "down-after-milliseconds", "failover-timeout", "parallel-syncs"
TILT_PERIOD_MS = 30_000  # the default: sentinel_tilt_period in sentinel.c


async def _read_users(client: Any) -> list[set[str]]:
    """Return the ACL rules of each user, without the default flag that a restart makes explicit."""
    return [set(rules.split()) - {"sanitize-payload"} for rules in await client.acl_list()]


async def _delete_users(client: Any) -> None:
    if users := set(await client.acl_users()) - {"default"}:
        await client.acl_deluser(*users)


async def _read_settings(server: Any) -> dict[str, str]:
    settings = await server.config_get("*")
    return {name: value for name, value in settings.items() if name not in ROLE_SETTINGS}


async def read_server_state(server: Any) -> Mapping[str, object]:
    """Return a server's settings and users."""
    return {"server settings": await _read_settings(server), "users": await _read_users(server)}


async def undo_server_changes(server: Any, initial: Mapping[str, Any]) -> None:
    """Restore the settings in ``initial``, and delete a server's scripts and added users."""
    await server.client_unpause()
    await server.script_flush()
    await _delete_users(server)
    current = await _read_settings(server)
    for name, value in initial["server settings"].items():
        if current.get(name) != value:
            await server.config_set(name, value)
    await server.config_rewrite()  # a Sentinel saves the current settings at each failover


async def delete_functions(master: Any) -> None:
    """Delete all functions on a master and its replicas. Redis has functions from 7.0 on."""
    if int(str((await master.info("server"))["redis_version"]).split(".")[0]) >= 7:
        await master.function_flush()


async def read_sentinel_state(sentinel: Any) -> Mapping[str, object]:
    """Return a Sentinel's users, its own settings, and those of each master that it monitors."""
    return {
        "Sentinel's masters": {
            name: {setting: master[setting] for setting in MASTER_SETTINGS}
            for name, master in (await sentinel.sentinel_masters()).items()
        },
        "Sentinel's settings": await sentinel.execute_command("SENTINEL", "CONFIG", "GET", "*"),
        "Sentinel's users": await _read_users(sentinel),
    }


async def undo_sentinel_changes(sentinel: Any, initial: Mapping[str, Any]) -> None:
    """Restore the masters' settings in ``initial``, and remove added masters and users."""
    await _delete_users(sentinel)
    wanted = initial["Sentinel's masters"]
    for name, master in (await sentinel.sentinel_masters()).items():
        if name not in wanted:
            await sentinel.execute_command("SENTINEL", "REMOVE", name)
        for setting, value in wanted.get(name, {}).items():
            if master[setting] != value:
                await sentinel.execute_command("SENTINEL", "SET", name, setting, value)


async def end_tilt(sentinel: Any) -> bool:
    """Return whether a Sentinel is out of TILT mode; if it is not, make it leave that mode soon.

    A Sentinel that was paused for 2 s takes no part in a failover for the next 30 s
    (https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/#tilt-mode). The period
    is shortened until a later call finds that it has ended. Before Redis 7.0 it has to elapse.
    """
    from redis.exceptions import ResponseError

    is_tilted = bool((await sentinel.info("sentinel"))["sentinel_tilt"])
    with contextlib.suppress(ResponseError):  # no such command
        period_ms = 1 if is_tilted else TILT_PERIOD_MS
        await sentinel.execute_command("SENTINEL", "DEBUG", "tilt-period", period_ms)
    return not is_tilted

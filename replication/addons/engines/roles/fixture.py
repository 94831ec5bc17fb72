"""What a database adapter needs to serve applications, as the pytest fixture does."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any, ClassVar

from replication.addons.engines.host import Host

APPLICATION_DATABASE = "test"  # the same after every reset, so that a URL stays valid


class FixtureRole:
    """The members of ``Engine`` for applications, which can connect if ``url`` is overridden."""

    sentinel_master_name: ClassVar[str] = ""  # set if the second client port is a Redis Sentinel's
    supports_load_script: ClassVar[bool] = False  # whether ``reset_database`` takes a script
    # The protocol of applications, if ``kill(at=...)`` can parse it: postgresql, redis or mysql.
    wire_protocol: ClassVar[str] = ""
    takes_server_settings: ClassVar[bool] = False  # whether a test cluster accepts other settings
    # One sentence on what expires when a client is unreachable, if anything does.
    expiry_note: ClassVar[str] = ""
    # What a switchover does to the old leader and its clients: "is read-only".
    switchover_note: ClassVar[str] = "is a follower and keeps its connections"
    fenced_nodes: Collection[str] = ()  # old leaders that a switchover left outside replication

    @classmethod
    def url(cls, place: str, name: str) -> str:
        """Return the connection URL that applications use for the database ``name``.

        ``place`` is the host:port to connect to, and ``name`` comes from ``reset_database``. The
        default, "", means that applications cannot connect to this database.
        """
        return ""

    def serve_applications(self, server_settings: Mapping[str, Any]) -> None:
        """Configure a cluster for applications instead of for a run, before its start.

        ``server_settings`` are the user's settings that the backend does not declare. They are
        empty unless ``takes_server_settings``. Raises ConfigError if one is invalid.
        """

    async def server_state(self, host: Host) -> Mapping[str, object]:
        """Return what applications can change on a node and ``reset_database`` does not erase.

        The keys name aspects such as "users". The values must not depend on the node's role or on
        restarts: if they differ from those of the new cluster, the cluster is started again.
        """
        return {}

    async def undo_changes(self, host: Host, initial: Mapping[str, Any]) -> None:
        """Undo the common changes to a node, whose ``server_state`` was ``initial`` when new."""

    async def enable_failover(self, host: Host) -> str:
        """Make a serving node take part in the next failover; return why it would not, or ""."""
        return ""

    async def reset_database(self, host: Host, script: str) -> str:
        """Erase all application data on the leader; return the name of the fresh database.

        ``script`` creates the initial contents, in the database's own language. Raises ConfigError
        if it is invalid.
        """
        raise NotImplementedError

    async def prepare_switchover(self, leader: Host) -> None:
        """Wait until nothing in a healthy cluster would undo a switchover from ``leader``."""

    async def switch_over(self, leader: Host, candidates: Sequence[Host]) -> Host:
        """Make one of ``candidates``, by preference the first, the leader, and return it.

        The cluster is healthy, and no acknowledged write may be lost. Raises ConfigError if no
        candidate is eligible, and NotImplementedError if the database has no switchover.
        """
        raise NotImplementedError

    def release_fenced_nodes(self) -> None:
        """Let the ``fenced_nodes`` rejoin the cluster as followers."""

    async def start_lag(self, host: Host, delay_ns: int | None) -> None:
        """Make a follower apply writes ``delay_ns`` late or, for None, not at all.

        Raises NotImplementedError if the database cannot hold a follower back.
        """
        raise NotImplementedError

    async def end_lag(self, host: Host) -> None:
        """Undo ``start_lag``, also if the node has since been restarted or promoted."""
        raise NotImplementedError

    async def wait_for_follower(self, leader: Host, follower: Host) -> None:
        """Wait until a follower has applied the leader's writes so far; needed only for lag."""
        raise NotImplementedError

    @staticmethod
    def is_answer(said: bytes) -> bool:
        """Return whether the bytes ``said``, sent by a node, contain a response to a request.

        Protocol overhead, such as a ping, is not a response.
        """
        return True

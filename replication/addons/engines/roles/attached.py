"""What a database adapter needs for runs on a cluster that is already running."""

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING, ClassVar

from replication.addons.engines.host import Host

if TYPE_CHECKING:
    from replication.addons.engines.attach.site import Site


class AttachedRole:
    """The members of ``Engine`` for attached clusters (``replication.addons.engines.attach``)."""

    site: ClassVar["Site | None"] = None  # set if the cluster is attached
    # The keys from ``Site.optional_settings_in_use`` that the driver supports.
    accepts: ClassVar[Collection[str]] = ()
    product: ClassVar[str] = ""  # the plain product name, if the backend's title adds to it
    # The setting, if any, that acknowledged writes need to survive a failover. An attached cluster
    # may or may not have it enabled.
    durable_with: ClassVar[str] = ""

    def schema(self) -> Sequence[str]:
        """Return the statements that create the tables which the workload needs.

        They are shown to users whose attached cluster lacks those tables.
        """
        return ()

    def add_alias(self, node: str, address: str, port: int) -> None:
        """Learn an address by which the servers of an attached cluster may refer to ``node``."""

    async def create_test_table(self, host: Host) -> None:
        """Create the workload's table in an attached cluster, if the table is missing.

        This is called for every node. Do nothing on a node that cannot create it, such as a
        standby.
        """

    async def delete_prefix(self, host: Host, prefix: str) -> None:
        """Delete all keys that begin with ``prefix``. Errors are reported as in ``write``."""

    def delete_prefix_command(self, prefix: str) -> str:
        """Return a command with which a user can delete all keys that begin with ``prefix``.

        Returns "" if the adapter cannot delete keys by prefix. Cleanup is then skipped.
        """
        return ""

    async def drop_test_table(self, host: Host) -> None:
        """Remove what ``create_test_table`` created."""

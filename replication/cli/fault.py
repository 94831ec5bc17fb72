"""Manual fault injection into a running cluster, by the functions of ``cluster.detached``."""

from pathlib import Path

import click

from replication.cli.clusters import find_cluster
from replication.cli.options import cluster_option, runs_option, together


@click.group("fault")
def fault_command() -> None:
    """Inject faults into a running cluster, and heal it. Real databases are supported too.

    NODE is a name, "leader" for the current leader, or "follower" for one of the others. Run
    `replication status --watch` in another terminal to see how the others react.

    \b
    $ replication fault kill leader
    n3 (pid 4715) is gone: SIGKILL
    $ replication kv put color green
    ok by n1, term 2, log index 9
    $ replication fault start
    n3 (pid 4802) runs again
    """


_nodes = click.argument("nodes", nargs=-1, required=True, metavar="NODE...")
_OF_NODES = {
    "kill": """Kill nodes with SIGKILL, like a crash; their data stay.

    \b
    $ replication fault kill n1 n2
    n1 (pid 4711) is gone: SIGKILL
    n2 (pid 4713) is gone: SIGKILL
    """,
    "stop": """Shut nodes down gracefully, with SIGTERM.

    They stay down until `start` or `heal`. A leader first transfers its leadership, if the system
    supports that.

    \b
    $ replication fault stop leader
    n3 (pid 4715) has shut down: SIGTERM
    """,
    "pause": """Pause nodes with SIGSTOP.

    They do not notice it when they continue.

    \b
    $ replication fault pause leader
    n3 (pid 4715) stands still: SIGSTOP
    """,
    "resume": """Let paused nodes continue.

    \b
    $ replication fault resume n3
    n3 (pid 4715) runs: SIGCONT
    """,
    "cut": """Cut nodes off from all others, instead of an earlier cut.

    Clients still reach every node: `replication kv put KEY VALUE --node NODE` asks one side. Nodes
    that are down or paused do not learn of the cut, but those on the other side do.

    \b
    $ replication fault cut leader n2
    n3, n2 cut off from n1, n4, n5; told n1, n2, n3, n4, n5
    """,
}
_OF_ALL = {
    "start": """Start all nodes that are down.

    \b
    $ replication fault start
    n3 (pid 4802) runs again
    """,
    "heal": """Undo all faults.

    Paused nodes continue, dead ones are started, and cuts are removed.

    \b
    $ replication fault heal
    n3 (pid 4802) runs again
    no links are cut; told n1, n2, n3, n4, n5
    """,
}


def _add(name: str, words: str, *, of_nodes: bool) -> None:
    """Add the subcommand ``name``, with ``words`` as its help text."""

    def strike(cluster: str | None, runs: Path, nodes: tuple[str, ...] = ()) -> None:
        from replication.cluster import detached

        state = find_cluster(runs, cluster)
        if state.url:
            from replication.engines.service import commands

            lines = commands.strike(state, name, nodes)
        else:
            targets = [detached.resolve(state, nodes)] if of_nodes else []
            lines = getattr(detached, name)(state, *targets)
        for line in lines:
            click.echo(line)

    options = together(*([_nodes] if of_nodes else []), cluster_option, runs_option)
    fault_command.command(name, help=words)(options(strike))


for _name, _words in _OF_NODES.items():
    _add(_name, _words, of_nodes=True)
for _name, _words in _OF_ALL.items():
    _add(_name, _words, of_nodes=False)

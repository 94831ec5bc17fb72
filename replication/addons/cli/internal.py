"""Hidden commands that other programs run: ``node`` and ``test-cluster``."""

import click


@click.command("node", hidden=True)
@click.argument("config", type=click.Path(exists=True, dir_okay=False))
def node_command(config: str) -> None:
    """Run the node that CONFIG (JSON) describes, until SIGTERM."""
    from replication.running.host.main import main

    raise SystemExit(main(config))


@click.command("test-cluster", hidden=True)
def test_cluster_command() -> None:
    """Run a temporary cluster for the pytest plugin, which describes it on standard input."""
    from replication.addons.service.owner import main

    main()

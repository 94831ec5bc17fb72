"""Entry point that makes ``python -m replication`` run the ``replication`` command."""

from replication.cli import run

if __name__ == "__main__":
    run()

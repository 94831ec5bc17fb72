"""Entry point that makes ``python -m replication`` run the ``replication`` command."""

from replication.util.module_path import search_working_directory_last

if __name__ == "__main__":
    search_working_directory_last()

    from replication.cli import run

    run()

"""``python -m replication.running.host CONFIG.json`` runs one node; see ``config``."""

import sys

from replication.running.host.config import EXIT_CONFIG
from replication.running.host.main import run_and_exit

if len(sys.argv) != 2:
    print("usage: python -m replication.running.host CONFIG.json", file=sys.stderr)
    sys.exit(EXIT_CONFIG)
run_and_exit(sys.argv[1])

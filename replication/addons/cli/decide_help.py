"""The sections below the options in the help of ``decide``."""

from replication.cli.help_sections import HelpSections

DECIDE_HELP: HelpSections = {
    "How the machines are estimated": (
        "The estimate rests on how a product stores its data, and on the capacity of one machine. "
        "Without partitioning, every machine stores all data. With replica sets, each shard has "
        "its own machines, whereas automatic partitioning spreads the data over any number of "
        "machines. Redis must keep all data in memory, and etcd all keys. Riak also keeps its keys "
        "in memory if it uses Bitcask, its default backend.",
        'Units are binary, so "1 TB" means 1 TiB. These keys have assumed defaults:',
        {
            "machine_disk_bytes": "2 TiB of data; a disk needs additional room for logs and "
            "compaction",
            "machine_memory_bytes": "64 GiB of data",
            "machine_reads_per_s": "50,000, or 70,000 if all data is in memory",
            "machine_writes_per_s": "10,000, or 70,000 if all data is in memory",
        },
        "The estimate assumes an even load over the keys, and leaves room for one machine to be "
        "down. With automatic partitioning, for example, 200,000 writes and 50,000 reads per "
        "second need 62 machines: three copies of the writes take 60, the reads take one, and one "
        "is spare. Without "
        "partitioning, every machine applies all writes and the leader serves all fresh reads. If "
        "reads may be stale, PostgreSQL and Redis get up to 15 standbys to serve them. All "
        "disk-based products get the same defaults, so the number of machines says nothing about "
        "a product's efficiency, and it does not affect the ranking.",
        "Every product except Amazon RDS has a limit on the size of a value, from 400 KiB in "
        "DynamoDB to 1 GiB in PostgreSQL. etcd is meant for up to 8 GiB of data, and Amazon RDS "
        "holds up to 64 TiB. DynamoDB is sized in capacity units instead of machines, and one key "
        "gets at most 1,000 write units and 3,000 read units per second. The advice checks that "
        "limit if you set `keys` or `data_bytes`.",
    ),
    "Shorter timeouts": (
        "Products are ranked with their default timeouts, except that etcd's grow with the "
        "distance between your regions. If a product misses only longest_outage, the advice tries "
        "shorter timeouts from the product's documentation. It names the longest with which both "
        "the derived outage and the product's model stay within your limit.",
        "A timeout is skipped if it is shorter than ten round trips between your regions, and no "
        "shorter timeout is tried for CockroachDB or Amazon RDS. Sentinel's derived outage "
        "assumes that its first election succeeds.",
    ),
    "Files and verdict": (
        "The command writes a folder runs/*-decide-* with the runs that the report links to, and "
        "with these files:",
        {
            "report.html": "the advice",
            "findings.json": "the verdict",
            "latency-limit.toml": "your workload on the advised designs, with limits for "
            "`replication simulate failover`",
            "*.toml": "the scenario of each trial and design, for `replication simulate`; those "
            "with a number in their name test changed requirements",
        },
        "The answers that you type are saved in runs/needs.toml, and become the defaults the next "
        "time. If you wrote that file yourself, they go to runs/needs-2.toml.",
        "The verdict is `violated` if a requirement is not met. It is `unknown` if a requirement "
        "was not checked, if the trials were scaled down, or if larger machines are needed. "
        "Otherwise it is `valid`. The exit code is 0 in all three cases.",
    ),
}

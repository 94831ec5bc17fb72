"""The users' files on which ``report_times.py`` runs commands."""

# Five nodes whose clients mostly update values.
UPDATES = """
cluster = { nodes = 5, zones = 3 }
leaderless.dynamo = { versions = "dvv" }
fault = [{ kind = "kill", target = "leader", at = "3s" }]

[workload]
arrival = { kind = "open", rate = "100/s", spacing = "poisson" }
initial_clients = 50
keys = { count = 100 }
mix = { get = 0.2, put = 0.8 }
read_before_write = true
update = { leader = "compare-and-set" }
conflict_retries = 3
"""
OTHER = """
cluster = { nodes = 3, regions = ["us-east", "us-west", "eu-west"] }
leader.raft = { election_timeout_min = "700ms", election_timeout_max = "1400ms" }
leaderless.dynamo = { versions = "lww", w = 2, r = 1 }

[workload]
arrival = { kind = "open", rate = "60/s" }
keys = { count = 250 }
mix = { get = 0.6, put = 0.4 }
read_before_write = true
"""
# A read-heavy service in three zones, at its real rate.
SERVICE = """
run = { duration = "8s", slow_request = "50ms" }
cluster = { nodes = 3, zones = 3 }
fault = [{ kind = "kill", target = "zone-1", at = "3s", for = "3s" }]
expect = [
    { side = "both", check = "durability" },
    { side = "both", measure = "write-p99", below = "50ms" },
    { side = "both", measure = "read-p99", below = "50ms" },
]

[workload]
arrival = { kind = "open", rate = "2000/s", spacing = "poisson" }
mix = { get = 0.9, put = 0.1 }
keys = { count = 10000, pick = "zipfian" }
read_before_write = true
update = { leader = "compare-and-set" }
conflict_retries = 3
"""
# The requirements of that service, for ``decide``.
NEEDS = """
zones = 3
reads_per_s = 1800
writes_per_s = 200
keys = 10000
longest_outage = "5s"
may_lose_writes = false
may_read_stale = false
can_merge = false
"""
# Two distant sites with local quorums, on a model whose faults must last long.
TWO_SITES = """
cluster = { nodes = 6, regions = ["Dublin", "Singapore"], leaderless = "like:cassandra" }
run = { side = "leaderless", operation_timeout = "2s" }

[workload]
arrival = { kind = "open", rate = "150/s" }
mix = { get = 0.5, put = 0.5 }
keys = { count = 10000 }
consistency.leaderless = { get = "local-quorum", put = "local-quorum" }
"""
_README = """
cluster = { nodes = 3, zones = 3 }
workload = { arrival = { kind = "open", rate = "200/s" }, mix = { get = 0.5, put = 0.5 } }
"""
# The README's file, of which each design misses one limit.
README = f"""{_README}
expect = [
    {{ measure = "write-p99", below = "50ms" }},
    {{ measure = "write-outage", below = "1s" }},
    {{ measure = "lost-writes", equals = 0 }},
]
"""
# The same setup with limits that both designs meet.
MET = f"""{_README}
expect = [
    {{ measure = "write-p99", below = "500ms" }},
    {{ measure = "write-outage", below = "1s" }},
    {{ measure = "lost-writes", equals = 0, side = "leader" }},
]
"""
# Reservations of hot items in three regions, which miss several limits without a fault.
STOCK = """
expect = [
    { measure = "writes-acknowledged", above = "99.9%" },
    { measure = "reads-acknowledged", above = "99.9%" },
    { measure = "read-p99", below = "100ms" },
    { measure = "write-p99", below = "400ms" },
    { measure = "write-outage", below = "3s" },
    { measure = "lost-writes", equals = 0 },
    { measure = "lost-updates", equals = 0 },
]
cluster = { nodes = 3, regions = ["Frankfurt", "Dublin", "Virginia"] }

[workload]
arrival = { kind = "open", rate = "200/s", spacing = "poisson" }
mix = { get = 0.9, put = 0.1 }
keys = { count = 5000, pick = "zipfian" }
read_before_write = true
update = "compare-and-set"
conflict_retries = 3
"""
SETUPS = {
    "readme": README,
    "met": MET,
    "stock": STOCK,
    "updates": UPDATES,
    "other": OTHER,
    "service": SERVICE,
    "needs": NEEDS,
    "two-sites": TWO_SITES,
}

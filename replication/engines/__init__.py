"""Adapters that run real databases under the same scenarios as the built-in clusters.

    engine        ``Engine``, the interface that each database adapter implements
    template      a complete example adapter, which ``replication new --database`` copies
    databases     ``Databases``, a ``replication.system.System`` built on an engine
    commands      runs a subprocess to completion
    processes     starts, pauses and kills the processes of a node, with evidence of each action
    network       a network namespace per node, without root, and network fault injection
    proxy         partitions through a TCP proxy, where namespaces are unavailable
    disk          a FUSE file system that can lose unsynced writes
    power         manages one such disk per node
    work          translates storage API requests into reads and writes of strings
    transaction   multi-key transactions and isolation levels
    open_transactions   transactions that stay open from a client's reads to its writes
    packages      finds and downloads database programs
    java          finds a suitable Java version and writes its trust store
    requirements  checks the prerequisites before a run
    room          the subprocess in which a run with real databases executes

For applications that use a database directly (``replication.testing``, ``replication up``):

    streets       allocates addresses and ports to each cluster
    doors         TCP proxy between applications and nodes
    story         timeline of the faults and of the application's reaction
    exposed       a cluster with its client proxy and its fault commands
    keeper        the cluster daemon, which owns that cluster
    orders        startup arguments and control messages of the daemon
    kept          the daemon's client: starts, controls and stops it
    by_hand       uses that client for ``up``, ``status``, ``kv`` and ``fault``

For attached clusters, which are already running (``--leader attach:shop.toml``):

    site          the site file, which describes such a cluster
    sites         generates a site file from Compose, Kubernetes or a list of SSH hosts
    attach        injects faults with the site file's commands
    cuts          translates network partitions into those commands
    guest         runs a scenario there and cleans up afterwards

To add a database, write one file such as ``leader/etcd.py``:

1. ``leader/NAME.py`` or ``leaderless/NAME.py`` defines a subclass of ``engine.Engine``. Its
   ``package`` lists the programs, Debian packages and Python drivers that it needs, the memory per
   node and the startup time of a three-node cluster.
2. ``commands(host)`` returns the command lines of a node. They stay in the foreground, run in the
   node's folder (``host.folder``) and may use any port of ``host.binds``, where clients connect.
   Other nodes connect to ``host.address``. ``prepare(host)`` writes files and runs setup commands
   (``await host.run("initdb", ...)``); it is called before every start, so check what already
   exists. Setup that needs all nodes to respond belongs in ``form``. Prefix a program that refuses
   to run as root with ``not_root()``.
   ``ports`` lists the ports for traffic between nodes. If it is set, the nodes can also run
   without namespaces, with a proxy between them.
3. ``connect(host)`` opens a connection and sends a request; after every start of a node it is
   retried until it succeeds. ``status(host)`` reports the role and the leader. ``Connections``
   pools connections that handle one request at a time; ``called_back`` awaits a threaded driver.
4. ``read``, ``write`` and ``swap`` send one operation to one node, once: no retries, and no
   timeout, which the caller enforces. Raise ``NotLeader``, ``Unreachable`` and similar errors only
   if the operation certainly had no effect; let all other driver errors propagate. If the database
   has transactions, ``transact`` executes one, and ``promises`` declares the documented isolation
   level. By default ``swap`` is a transaction too; override it if the database has a shorter way.
5. ``failover`` describes how a leader is replaced, and ``changed`` lists the non-default settings
   that affect the results. Reports print both under each table. ``synced`` says when a write
   reaches the disk; a setting of that name changes this, and defaults to the database's default.
   With ``doors``, ``url`` and ``renew``, external applications can use the database too.
6. A frozen dataclass holds the settings, ``promises`` returns the guarantees for those settings,
   and ``backend`` combines everything. Add an entry point to the group ``replication.backends`` in
   ``pyproject.toml``: ``NAME = "leader.NAME:backend"``; ``uv sync`` registers it.

Import drivers in ``connect`` and no earlier, so that stored runs can be read without them. Try the
adapter with ``replication run real-crash --side leader --leader NAME``, and read
``runs/latest/leader/n1/node.log`` if it does not start. A sharded or multi-leader database returns
the owners of a key from ``owners`` and rejects misdirected requests with ``NotLeader``.
"""

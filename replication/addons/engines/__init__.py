"""Adapters that run real databases under the same scenarios as the built-in clusters.

    engine             ``Engine``, the interface that each database adapter implements
    roles/             its optional members, for attached clusters, applications and reports
    host               the addresses, ports and folder of one node
    package            the software that a database needs
    connections        a connection pool, and a bridge from callbacks to asyncio
    configuration      the non-default settings in a configuration that an adapter writes
    template           a complete example adapter, which ``replication new --database`` copies
    system             runs a database cluster as a ``replication.system.System``
    kv_adapter         translates storage API requests into reads and writes of strings
    transaction        multi-key transactions and isolation levels
    open_transactions  transactions that stay open from a client's reads to its writes
    commands           runs a subprocess to completion
    tasks              keeps track of tasks that no caller awaits
    run_process        the subprocess in which runs with real databases execute
    reuse              a cluster that serves several runs of a suite
    install/           finds and downloads database programs, and checks prerequisites
    sandbox/           node processes, addresses, network namespaces and the partition proxy
    disk/              a FUSE file system per node that can lose unsynced writes
    attach/            runs on clusters that are already running (``--leader attach:shop.toml``)
    attach/discovery/  generates their cluster files from Compose, Kubernetes or SSH hosts

To add a database, write one file such as ``leader/databases/etcd.py``:

1. ``leader/databases/NAME.py`` or ``leaderless/databases/NAME.py`` defines a subclass of
   ``Engine``, imported like the other names below from ``replication.engines.engine``. Its
   ``package`` lists the programs, Debian packages and Python drivers that it needs, the memory per
   node and the startup time of a three-node cluster.
2. ``commands(host)`` returns the command lines of a node. They stay in the foreground, run in the
   node's folder (``host.folder``) and may use any port of ``host.binds``, where clients connect.
   Other nodes connect to ``host.address``. ``prepare(host)`` writes files and runs setup commands
   (``await host.run("initdb", ...)``); it is called before every start, so check what already
   exists. Setup that needs all nodes to respond belongs in ``form``. Prefix a program that refuses
   to run as root with ``non_root_prefix()``.
   The nodes need namespaces, which keep other users out, unless ``unix_sockets`` is set.
3. ``connect(host)`` opens a connection and sends a request; after every start of a node it is
   retried until it succeeds. ``status(host)`` reports the role and the leader. ``ConnectionPool``
   pools connections that handle one request at a time; ``await_callback`` awaits a threaded driver.
4. ``read``, ``write`` and ``swap`` send one operation to one node, once: no retries, and no
   timeout, which the caller enforces. Raise ``NotLeader``, ``Unreachable`` and similar errors only
   if the operation certainly had no effect; let all other driver errors propagate. If the database
   has transactions, ``transact`` executes one, and ``promises`` declares the documented isolation
   level. By default ``swap`` is a transaction too; override it if the database has a shorter way.
   ``transfer_client`` names the documented way to transfer money, which ``transact`` uses if
   ``transfer_mode`` asks for it.
5. ``failover`` describes how a leader is replaced, and ``changed`` lists the non-default settings
   that affect the results. Reports print both under each table; without ``changed``, they say
   nothing about settings. ``synced`` says when a write reaches the disk; a setting of that name
   changes this, and defaults to the database's default. With ``client_ports``, ``url`` and
   ``reset_database``, external applications can use the database too.
6. A frozen dataclass holds the settings, ``promises`` returns the guarantees for those settings,
   and ``backend`` combines everything. Add an entry point to the group ``replication.backends`` in
   ``pyproject.toml``: ``NAME = "leader.databases.NAME:backend"``; ``uv run`` registers it.

Import drivers in ``connect`` and no earlier, so that stored runs can be read without them. Try the
adapter with ``replication run real-crash --side leader --leader NAME``, and read
``runs/latest/leader/n1/node.log`` if it does not start. A sharded or multi-leader database returns
the owners of a key from ``owners`` and rejects misdirected requests with ``NotLeader``.
"""

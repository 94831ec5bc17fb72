"""The cluster daemon: long-running clusters for ``replication up`` and the pytest fixture.

One daemon process owns each cluster, whether it runs a built-in protocol or a real database. Other
processes control it through a Unix socket in the cluster's folder.

In the caller's process:

    launcher      starts and stops a daemon
    owner         runs a temporary cluster for a test process
    control       sends requests to a daemon
    detached      clusters that outlive the command that started them: ``up`` and ``down``
    folder_lock   lets one such cluster at a time use a folder
    requests      sends requests to such a cluster: ``fault`` and ``status``
    state         the files that describe a cluster
    messages      startup arguments, requests and replies

In the daemon:

    daemon        the process and its control socket
    cluster       fault injection and healing, on any ``replication.system.System``
    deployment    the interface to the nodes: ``protocol_deployment``, ``database_deployment``
    client_proxy  TCP proxy between applications and nodes
    addresses     the URLs and ports of the client proxy
    overview      the state of the cluster as JSON, and conditions to wait for
    timeline      cluster events and application activity, shown next to a failed test
"""

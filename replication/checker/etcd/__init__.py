"""Checks histories of etcd's key-value API, whose responses carry the store's revision.

``store`` is the sequential specification, ``replay`` runs the requests in the order of their
revisions, and ``checker`` adds real-time order and gives the verdict.
"""

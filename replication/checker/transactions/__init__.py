"""Isolation checker for transaction histories.

    Transactions ──list_levels, register_levels──▶ IsolationResult: the violation of each level
    IsolationResult ──levels, descriptions──▶ TransactionFinding: the strongest valid level, with
    witnesses

Start with ``levels``, which defines the levels, and ``graph``: each level forbids a class of
dependency cycles. ``lists`` derives the version order from the reads. Register reads do not reveal
it, so ``order_estimate`` estimates it from real time, and ``orders`` calls ``solver`` where the
estimate fails. ``cycles`` finds the shortest cycle to report. ``bank`` checks the total balance of
a transfer workload.
"""

"""What the failover and conflict reports share: both run their own experiments on a user's setup.

    options ──setup──▶ Column ──(report)──▶ Case ──execute──▶ Run ──(report)──▶ Page ──▶ Document

A report chooses its cases, and sums up their runs in the cells of its page. ``timing`` sizes the
runs, ``figures`` counts what their clients saw, and ``limits`` judges that against the expectations
in the user's file. ``frame`` has the parts that both pages have in the same order.
"""

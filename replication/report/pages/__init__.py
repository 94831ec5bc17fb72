"""Whole reports and summaries, assembled from ``sections`` and ``notes``.

Begin with ``run_report`` and ``summary``.
"""

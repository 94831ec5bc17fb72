"""The operations that clients issue.

Begin with ``operations``.
"""

"""Whether and how quickly requests were served.

Begin with ``served_requests``.
"""

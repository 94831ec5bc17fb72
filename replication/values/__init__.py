"""Replicated values for systems in which several nodes accept writes.

versions            version vectors and conflict resolution
contents            the listing of a key, by which replicas are compared
counters_and_sets   CRDTs: counters and observed-remove sets
ordered_updates     counters and sets for replicas that apply writes in the same order
sharing             one copy of a large value for all nodes of a simulation
tokens              the hash function of consistent hashing
write_ids           tells a retry from a reused write id
writes              the preconditions and the resulting versions of a write
"""

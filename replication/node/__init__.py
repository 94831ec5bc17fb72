"""Node logic shared by real processes and the simulator.

admission      admission control: load shedding by queueing delay
clock          a node's clocks, with injected faults
cpu_limit      limits a node to a share of one core
link_faults    message faults on a link
messages       protobuf envelopes for events, operations and results
message_kinds  the kinds of a protocol's peer messages
events         events as plain JSON values
progress       replication progress, for replication lag
version_changes the versions that a node stores and replaces, for lost writes
settings       validation of a protocol's settings
invariants     the interface of a protocol's invariants
"""

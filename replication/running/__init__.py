"""Runs a plan on a cluster, and records its history.

runner      executes a plan on any cluster: the workload, the faults and the final reads
client      the storage client that the runner sends its requests through
simulation  a cluster in virtual time
cluster     a cluster of node processes
host        one such process
"""

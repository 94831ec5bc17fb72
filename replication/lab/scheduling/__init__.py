"""Explores the system model with random schedules, which run a cluster one step at a time.

    search ──Schedule──▶ scheduler ──Action──▶ stepped_cluster ──RawEvent──▶ the lab's invariants
                       network, clients
                       or partial_writes

``checking.schedule_search`` runs in the grader, and these modules in the sandbox with the student's
code.
"""

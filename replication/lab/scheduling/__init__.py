"""Explores the system model with random schedules, which run a cluster one step at a time.

    search ──Schedule──▶ scheduler ──Action──▶ stepped_cluster ──RawEvent──▶ the lab's invariants
                       network, clients

``search`` runs in the grader, and the other modules in the sandbox with the student's code.
"""

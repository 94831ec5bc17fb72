"""Suites: several scenarios, run on both sides and assembled into one report.

    suite file ──definition──▶ Suite ──planner──▶ Case ──execute──▶ Results ──report──▶ Document
                                          ▲
                                      user_setup

Begin with ``pipeline``, which has these steps in order. ``schedule`` orders the runs of the cases.

``definition.schema`` and ``definition.language`` describe the file format.
"""

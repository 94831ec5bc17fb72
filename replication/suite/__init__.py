"""Suites: several scenarios, run on both sides and assembled into one report.

    suite file ──definition──▶ Suite ──planner──▶ Case ──execute──▶ Results ──report──▶ Document
                                          ▲
                                      user_setup

Begin with ``pipeline``, which has these steps in order.

``docs/reference/suites.md`` describes the file format.
"""

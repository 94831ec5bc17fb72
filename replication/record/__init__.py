"""Runs fault tests on real databases, and publishes their data loss, downtime and anomalies.

The results form a table, in which each cell has a command that reproduces it. The modules are:

columns  the columns: one metric of one scenario each
rows     the systems, with their settings, and what their documentation says
runs     finds and executes missing runs, and stores them in ``record.json``
page     ``record.md`` with the table, and a page for each finding
site     a static site with the manual, these results, the labs and the live page
"""

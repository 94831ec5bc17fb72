"""Database results: data loss, downtime and anomalies per system, with a command for each cell.

columns  the columns: one metric of one scenario each
rows     the systems, with their settings, and what their documentation says
runs     finds and executes missing runs, and stores them in ``record.json``
page     ``record.md`` with the table, and a page for each finding
site     a static site with the manual, these results, the labs and the live page
"""

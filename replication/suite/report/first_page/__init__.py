"""The first page of a suite with ``first_page``, such as the comparison. Begin with ``blocks``.

The terminal, the HTML page and the Markdown file have the same one. The first pages of the failover
and conflict reports are not suites, and have their own packages.
"""

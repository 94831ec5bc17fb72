"""The first pages of the built-in reports, which run their own experiments on a user's setup.

first_pages  the page of each report, by its name
overview     ``quick`` and the comparison, which select cases of the next two
conflicts    what each way of writing loses and costs
failover     what clients see when something fails
shared       the setup and its limits, the size of a run, its figures, and a page's frame
"""

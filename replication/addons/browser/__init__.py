"""Static pages that run the labs, scenarios and live lessons in a browser, with Pyodide.

    packages ──▶ site ──▶ static files          page ──▶ web worker ──▶ requests

``packages`` downloads Pyodide, the wheels and the editor, and ``site`` writes them next to the
pages and a copy of this project's code. In the browser, ``requests`` answers the pages with the
code that the command line uses. ``links`` checks the scenarios and settings that come from a link.
"""

"""Turns a YCSB property file into a commented scenario (``replication new --from``).

    text ─properties─▶ Properties ─translation─▶ Translation ─scenario_text─▶ TOML

The names, meanings and defaults of the properties are those of YCSB's CoreWorkload and Client.
"""

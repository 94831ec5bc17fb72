"""Experiments: which runs answer a question, and what is made of their findings.

suite     the user's own collections of scenarios, and the sections of the built-in reports
built_in  the first pages of the built-in reports, whose runs are chosen by rules
fuzz      scenarios that are generated from seeds
batch     executes the runs of all of these, and of a single scenario or sweep
replay    repeats a simulated run, and selects the steps that explain a violation
"""

"""Proves large histories valid with array operations on columns.

A proof that fails says nothing about the history: the general checkers then decide, and they
produce every counterexample.
"""

"""Finds, downloads and checks the programs that a real database needs."""

"""Checks a student's answers to the questions of an experiment."""

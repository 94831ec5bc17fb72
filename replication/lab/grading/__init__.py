"""Grades a class: unpacks its submissions, and fills in grade sheets.

Begin with ``class_grades``.
"""

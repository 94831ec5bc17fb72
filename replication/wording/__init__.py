"""Text formatting shared by the terminal, reports, tables and charts.

amounts   numbers, durations and percentages
phrases   node events as sentences
"""

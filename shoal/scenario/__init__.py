"""Defines scenario files and the results of runs. shoal/runs plays a scenario.

schema/model.py defines the file format, and is the place to begin. files/load.py parses a file,
validation/problems.py finds its mistakes, and results/result.py defines the result.
"""

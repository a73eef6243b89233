"""Plays each point of a grid several times, on any engine, and keeps the measurements in a folder.

plan.py says which runs there are, points.py reads the scenario of each point, a player plays it, and
folder.py stores it. driver.py connects them.
"""

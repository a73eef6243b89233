"""Finds the mistakes in a scenario before it is played. problems.py is the place to begin."""

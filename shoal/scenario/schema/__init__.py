"""Defines what a scenario can say. model.py is the place to begin."""

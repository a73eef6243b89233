"""Defines what an engine offers to a run (interface.py), and has the code that the engines share."""

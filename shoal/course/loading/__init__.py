"""Reads the folder of a lab, and finds the mistakes of its author. Begin with load.py."""

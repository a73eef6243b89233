"""Plays steps on a testbed. run.py does it all; the front ends only choose the next step."""

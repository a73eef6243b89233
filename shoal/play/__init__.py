"""Plays steps on a testbed. Timelines, scripts and labs choose the steps, and run.py executes them."""

"""Runs the clients and the traffic of a run, and judges what they have recorded."""

"""Reads scenario files and plays them, in a simulated world or on a live cluster.

model.py and containers.py define what a file can say, and are the place to begin; load.py reads it.
runner.py plays it on a testbed (testbed.py), and result.py is what comes out.
"""

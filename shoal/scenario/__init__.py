"""Reads scenario files and plays them, in a simulated world or on a live cluster.

model.py and containers.py define the file format, and are the place to begin; load.py parses it.
runner.py plays a scenario on a testbed (testbed.py), and result.py defines the result.
"""

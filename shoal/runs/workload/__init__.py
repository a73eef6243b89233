"""Runs the clients and the traffic of a run, and records their operations.

checks/workloads.py and checks/traffic_limits.py judge these records. Only a request that exceeds a fixed
number in `may_lose` fails the run at once, in traffic.py.
"""

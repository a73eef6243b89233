"""Clusters on this machine: their record, their start and stop, and the clients that talk to them.

live/ has the processes of a live cluster, and testbed/ plays scenarios on one. simulated/ offers the same
sockets in front of the simulator.
"""

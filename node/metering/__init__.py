"""Counts bytes and drops by link, published port and pair of services, while somebody asks for them.

meter.py counts the frames of the switchboard, and adds what the kernel has counted on the fast path
(node/edge/fast_path/counting.py). names.py turns their addresses into names. No frame changes its way.

A capture would give the same numbers, but it takes the traffic off the fast path. A plot of throughput would
then show the speed of the switchboard, and not that of the user's program.
"""

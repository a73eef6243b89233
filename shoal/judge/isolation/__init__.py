"""Finds the isolation levels that transactions have, as Elle does (Kingsbury and Alvaro, 2020).

history --> versions.py: what each transaction read, and the order of the writes to each key
        --> graph.py: who depends on whom --> cycles.py: the shortest cycle of each kind
        --> anomalies.py: their names and sentences --> levels.py: the verdict
"""

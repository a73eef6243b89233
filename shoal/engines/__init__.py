"""Plays scenarios: on a live cluster (live/), in the simulator (simulator/) or in the guest kernel (guest/).

The last two play on virtual time, and share the interface in engine.py. choice.py decides between them, and
creation.py creates the chosen one. search/ plays many seeds, and knows no engine.
"""

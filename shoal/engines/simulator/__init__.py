"""Runs whole swarms in one process, on virtual time: the same seed always gives the same run.

world.py builds the simulated world around real agents, and is the place to begin. loop.py, transport.py
and store.py simulate an agent's dependencies. testbed.py adapts a world for scenarios, play.py
plays one, explore.py plays many seeds, and shrink.py minimizes a scenario that fails.
"""

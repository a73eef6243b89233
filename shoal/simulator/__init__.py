"""Runs whole swarms in one process, on virtual time: the same seed always gives the same run.

world.py builds the simulated world around real agents, and is the place to begin. loop.py, transport.py,
store.py and plugins.py simulate what an agent touches. testbed.py lets a scenario use a world,
play.py plays it, and shrink.py searches for a seed that fails and makes its scenario smaller.
"""

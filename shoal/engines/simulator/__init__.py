"""Runs whole swarms in one process, on virtual time: the same seed always gives the same run.

world.py builds the simulated world around real agents, and is the place to begin. loop.py, transport.py and
store_latency.py simulate an agent's dependencies. testbed.py adapts a world for scenarios, play.py plays one,
explore.py plays many seeds, shrink.py minimizes one that fails, and playback.py records one for the browser.
engine.py offers all that as an Engine.

Users' Python programs are real processes: shim/ runs inside them, and kernel/ answers their calls. cluster/
serves a world to real clients, as a simulated cluster.
"""

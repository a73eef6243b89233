"""Follows the TCP connections of containers, reports their calls, and applies faults to single calls.

tracker.py finds the connection of a frame. connection.py reads it, and lets choice.py pick the calls to hit.
Frames pass untouched until a fault acts. Then the node relays the two streams (stream.py) itself.
"""

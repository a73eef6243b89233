"""A node's observability: status, tables, metrics, telemetry, captures, and the state for invariants.

Nothing here changes the node. node/edge/ serves the results over gRPC, MQTT and HTTP. Start at status.py.
"""

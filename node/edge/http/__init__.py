"""The HTTP servers and clients of a node: the Engine API, joining a swarm, and plugins."""

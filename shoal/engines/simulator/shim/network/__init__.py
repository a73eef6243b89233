"""Replaces sockets, name resolution and TLS, so that they use the simulated network."""

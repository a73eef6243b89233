"""Parses and serializes packets, one protocol per module."""

"""Reads the calls of application protocols from the two byte streams of a TCP connection."""

"""Identifies the versions of Shoal's code and of its stored data."""

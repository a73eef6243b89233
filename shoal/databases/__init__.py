"""Knows the databases that Shoal can test: a record and a driver for each."""

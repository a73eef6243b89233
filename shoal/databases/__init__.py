"""Knows the databases that Shoal can test. Each has a record in records/, and a driver in drivers/."""

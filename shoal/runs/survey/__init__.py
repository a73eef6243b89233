"""Finds the stores in a running Compose project, and derives the scenario that searches them."""

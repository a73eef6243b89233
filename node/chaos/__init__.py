"""Injects faults. table.py holds them, and wrappers around a node's interfaces apply them."""

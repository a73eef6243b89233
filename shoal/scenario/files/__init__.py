"""Reads and writes scenario files."""

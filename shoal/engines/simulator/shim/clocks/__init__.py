"""Replaces the program's clocks and its CPU time with virtual time."""

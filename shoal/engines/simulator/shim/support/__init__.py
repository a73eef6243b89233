"""Helpers for replacing parts of Python: import hooks, patches of C types, and argument checks."""

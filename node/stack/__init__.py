"""The IP stack of a simulated sandbox. It does no I/O; start reading at stack.py."""

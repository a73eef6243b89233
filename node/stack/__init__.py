"""The IP stack of an emulated sandbox. It does no I/O; start reading at stack.py."""

"""Runs in the guest, as its process 1."""

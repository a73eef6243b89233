"""Builds the guest kernel once, from its source and ../patch, and keeps it in the cache."""

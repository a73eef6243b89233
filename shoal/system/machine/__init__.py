"""Adapts Shoal to the machine that it runs on: the cache folder, descriptors, shared memory and timeouts."""

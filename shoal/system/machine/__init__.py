"""Adapts Shoal to the machine that it runs on: the cache folder, the descriptor limit and the timeouts."""

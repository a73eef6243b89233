"""Watches a swarm and the user's system during a run."""

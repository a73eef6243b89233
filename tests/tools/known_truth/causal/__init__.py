"""Checks the judge of causal consistency against stores with a known truth, and against a full search."""

"""Generates, injects and ends the faults of a run, and records what each fault has affected."""

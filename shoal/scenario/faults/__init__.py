"""Draws, injects and ends the faults of a run, and records what each has affected."""

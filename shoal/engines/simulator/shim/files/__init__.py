"""Makes the program's real files deterministic, and reports their writes and syncs to the simulation."""

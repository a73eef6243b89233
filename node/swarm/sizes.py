"""The numbers that both nodes and the faults of a large swarm need (reachability.py)."""

FULL_SPEED_MEMBERS_MAX = 50
"""A swarm with more members is large."""
RELAYS = 3
"""The number of random members that a round asks to check the suspects (memberlist: IndirectChecks)."""

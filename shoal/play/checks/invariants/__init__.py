"""Checks invariants: rules that must always be true in a swarm.

snapshot.py defines what is checked: the whole swarm at one moment, the same for a simulated world and a live
cluster. Begin with invariant.py; each other module is one rule, and catalogue.py lists them."""

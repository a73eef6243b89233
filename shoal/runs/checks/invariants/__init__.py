"""Checks invariants: rules that must always be true in a swarm.

shoal/testbed/snapshot.py defines what is checked: the whole swarm at one moment, the same in every engine.
Begin with invariant.py. catalogue.py lists the rules, and runner.py applies them."""

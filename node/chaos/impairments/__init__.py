"""The kinds of fault that a node applies. One class holds all that a kind does.

The names are those of Linux netem, if it has one (tc-netem(8)). Users request these faults with the steps of
shoal/scenario/schema/fault_steps.py. docs/contributing/extending.md has the recipe for a new kind.
"""

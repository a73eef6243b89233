"""Defines what a run needs of a world, simulated or live, and has the parts that both worlds share."""

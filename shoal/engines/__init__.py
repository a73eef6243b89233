"""Gives commands and scripts one way to play, confirm and shrink a scenario on virtual time."""

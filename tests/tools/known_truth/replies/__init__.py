"""Checks the verdicts of the ready clients against scripted servers whose truth is known."""

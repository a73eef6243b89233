"""Plays scenarios on a live cluster, in real time. Begin with play.py."""

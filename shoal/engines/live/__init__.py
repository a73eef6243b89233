"""Plays scenarios on a live cluster, in real time. Start reading at play.py."""

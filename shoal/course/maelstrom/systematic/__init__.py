"""Plays one run of the adversary's systematic search, with the faults that ../schedules/ has planned.

injector.py    applies a schedule to a run, and lists the actions that further faults could hit
player.py      plays the script under that schedule
"""

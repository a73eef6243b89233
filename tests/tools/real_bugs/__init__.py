"""Measures how soon the common recipe finds published bugs: `make explore BUGS=all`.

table.py has the bugs and their causes, builds.py gets the programs, and measure.py runs player.py on them.
The scenarios are in examples/gallery/bugs.
"""

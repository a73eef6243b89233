"""Measures how soon the common recipe finds published bugs: `python -m tests.tools.real_bugs all`.

table.py has the bugs and their causes, builds.py gets the programs, and measure.py runs player.py on them.
The scenarios are in examples/gallery/bugs.
"""

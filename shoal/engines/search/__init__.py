"""Searches for failures by playing many seeds, in any engine.

It also groups equal failures, checks that a failed run repeats, and shrinks a failing scenario.
"""

"""Generates histories with planted bugs, and checks that accepting one bug excuses that bug only."""

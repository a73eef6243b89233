"""Generates projects with one known bug and their repairs, and checks the verdicts of `shoal try`."""

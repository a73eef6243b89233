"""Plays generated scenarios on a store with known mistakes, and compares the verdict with the truth."""

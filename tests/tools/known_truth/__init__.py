"""Plays generated scenarios on a store whose mistakes are known, and compares Shoal's verdict with the truth."""

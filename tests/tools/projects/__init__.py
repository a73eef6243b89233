"""Runs `shoal try` on public projects, with their own test commands."""

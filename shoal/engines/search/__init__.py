"""Searches for failures by playing many seeds, for scenarios in any engine and for Maelstrom tests.

Start reading at driver.py, which `sim`, `play`, `maelstrom test` and `lab replay` share. seeds.py counts the
runs and groups their failures, and pools/ plays them in parallel. The other modules serve a failed run: they
check that it repeats, look for its cause, shrink it, or play past it if it is accepted.
"""

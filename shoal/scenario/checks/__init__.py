"""The checks whose sum is the verdict of a run. table.py lists them."""

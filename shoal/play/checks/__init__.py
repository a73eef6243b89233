"""The checks that together decide the verdict of a run. table.py lists them."""

"""Compares generated network faults with a model of docs/faults.md, on each of the three data paths."""

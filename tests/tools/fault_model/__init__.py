"""Compares generated network faults with a model of docs/reference/cluster/faults.md, on each data path."""

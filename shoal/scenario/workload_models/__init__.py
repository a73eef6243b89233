"""The models of workloads, one class each. table.py lists them."""

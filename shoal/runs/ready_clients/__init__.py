"""The ready clients, which a workload chooses with `system`. They run in the process of the run."""

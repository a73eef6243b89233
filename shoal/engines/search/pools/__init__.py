"""Runs work in parallel, on this machine's CPUs or on a Dask cluster."""

"""The main process of the container in deploy/whole, which holds a whole Shoal (docs/run-in-docker.md)."""

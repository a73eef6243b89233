"""Speaks to Docker hosts: the client of the Engine API, the deployment of a scenario, and Compose."""

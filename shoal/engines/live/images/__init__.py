"""Brings the images of a scenario to its hosts: from the user's own engine, or else from registries."""

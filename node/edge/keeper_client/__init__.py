"""Starts the keeper of a node (../keeper), and sends it requests."""

"""Starts the keeper of a node (node/keeper), and sends it requests."""

"""Builds the commands that messages suggest to the user as a next step."""

"""Runs the program's threads one at a time, in an order that follows from the seed."""

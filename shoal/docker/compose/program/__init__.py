"""Finds and runs the real Docker Compose, to read a project. Start reading at reading.py."""

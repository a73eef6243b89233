"""Runs a Compose project on the hosts of a live cluster. Start reading at runner.py."""

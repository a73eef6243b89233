"""Keeps the user's secrets out of everything that Shoal prints or writes about a run. See SECURITY.md.

rules.py decides which values are secret, and matcher.py finds them in a text. known.py holds the secrets of
this process, and is what all writers call. A run and its verdict always use the real values.
"""

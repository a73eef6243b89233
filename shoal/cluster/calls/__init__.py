"""The log of the calls between containers, which `shoal try` and the live page read."""

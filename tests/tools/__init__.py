"""Benchmarks and other tools. Like the tests, they never read images from the user's own engine."""

import os

os.environ["SHOAL_LOCAL_IMAGES"] = "false"

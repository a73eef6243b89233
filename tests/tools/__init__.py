"""Benchmarks and other tools. As in tests, clusters get no images from the user's engine, and no internet."""

import os

os.environ["SHOAL_LOCAL_IMAGES"] = "false"
os.environ["SHOAL_NODE_INTERNET"] = "false"

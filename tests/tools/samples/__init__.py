"""Renews the sample outputs and the pictures of the manual from real runs. See README.md."""

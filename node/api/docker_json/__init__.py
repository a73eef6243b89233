"""Builds the JSON objects of the Engine API exactly as Docker Engine 28.2.2 does (API 1.50)."""

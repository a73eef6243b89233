"""Adapts or blocks libraries whose C code calls the operating system directly, bypassing the shim."""

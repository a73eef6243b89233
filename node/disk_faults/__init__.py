"""Decides where a program crashes, and what a power failure leaves of its files. All engines use it."""

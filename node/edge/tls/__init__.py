"""Certificates and keys, and what the holder of a certificate may do."""

"""Packs all that a guest sees into cpio archives, which its kernel unpacks into memory at boot."""

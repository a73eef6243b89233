"""Packs the files that a guest needs into cpio archives, which its kernel unpacks into memory at boot."""

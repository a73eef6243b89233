"""Captures the packets of a whole cluster into one file for Wireshark. Begin with live.py."""

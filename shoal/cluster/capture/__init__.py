"""Captures the packets of a whole cluster into one pcapng file for Wireshark. Start reading at live.py."""

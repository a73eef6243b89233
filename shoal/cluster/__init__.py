"""Starts and stops clusters on this machine, tracks their processes, and has the clients that talk to them.

live/ has the processes of a live cluster, and hosts/ operates one host, on any machine. capture/ writes
packets to files, calls/ keeps the log of calls, and folder_sync/ the private copies of mounted folders.
"""

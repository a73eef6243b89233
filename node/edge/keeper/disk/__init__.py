"""Gives the data folders of real programs a disk that can lose power, or be slow, full or failing.

    program --> kernel --FUSE--> server --> calls --> folder --> the volume's real files
       |                           ^                    '------> undo_log: what the disk had at the last sync
       '--sync(2)--> sync_relay ---'

Each watched volume has a server process, which dies with the keeper. The next one reads the undo log, and
takes back what was not synced (power_failure.py). Begin with requests.py. The client of a cluster sets faults
and reads counters through files (fault_files.py, status.py), so it also reaches a frozen or dead host.
Crash points work the same way (crash_files.py).

The protocol is spoken here, not by libfuse: its Python bindings without a compiler offer only the interface
with paths. That one cannot answer a call later, and hides the inode and the flags of a rename.
"""

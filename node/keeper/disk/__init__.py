"""Gives the data folders of real programs a disk that can lose power, or be slow, full or failing.

    program --> kernel --FUSE--> server --> calls --> folder --> the volume's real files
       |                           ^                    '------> undo_log: what the disk had at the last sync
       '--sync(2)--> sync_relay ---'

**The idea.** Killing a program does not test its use of fsync, because the machine's kernel still writes all
of its data. So each watched volume has a FUSE server, which sees every write and sync. The server does not
hold unsynced data back, as a page cache would. It changes the real files at once, and records the old blocks,
names and owners in an undo log. Reads therefore need no bookkeeping, and a sync only cancels records.

At a power failure the server forgets all that it has in memory, as it does when its keeper dies. Before the
next mount, it reads the log, draws which unsynced changes survive under the disk model, and undoes the others
(power_failure.py). After an orderly shutdown it keeps all changes.

**The invariants.**

1. Synced data is never lost. A sync cancels its records before it is answered, and only recorded changes can
   be undone.
2. The server may be killed between any two system calls. So a record is written before the change that it
   can undo, and a partial record at the end of the log is ignored.
3. Recovery is idempotent. It atomically stores its random decision as a target state before it undoes the
   lost changes, so an interrupted recovery is repeated with the same result.
4. An inode number in the log always means the same file. A removed inode stays in a trash folder while the
   kernel uses it or a power failure can bring it back. A log from another boot or another folder is dropped.
5. The log is bounded. At a limit, changes become durable without a sync, as in a kernel's writeback. This
   can hide a missing fsync, so it is counted, but it cannot make a correct program fail.
6. No request leads out of the volume. Files are opened one name at a time, without following symlinks.

Begin with requests.py. The client of a cluster sets faults and crash points, and reads counters, through
files (fault_files.py, crash_files.py, status.py), so it also reaches a frozen or dead host.

The server speaks the FUSE protocol itself. The libfuse bindings that need no compiler offer only the
path-based interface, which cannot answer a call later, and hides the inode and the flags of a rename.
"""

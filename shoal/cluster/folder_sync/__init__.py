"""Lets containers work on private copies of the user's folders, and keeps each copy in step with its folder.

    her tests --> her folder --- every change ---> the copy <-- containers
                             <--- new files -----

**The invariant.** A file that she had before the run is never written, renamed or removed, and never shares
its inode with the copy. So nothing needs to be restored after a crash. The one exception is an old test
report, which a new report replaces. `share` ends this protection.

A new file has one inode on both sides if they are on one disk, so only its name must be passed on. Shoal
waits for that before it forwards data between the machine and a container (node/keeper/sync_barrier.py).

An overlay would spare the copying. But each host would have its own, and none would see her later changes.

    client.py       starts the process, and asks it
    server.py       the process, which has the rights of containers, and outlives a killed Shoal
    folder.py       brings one folder and its copy into step
    filling.py      makes the copy, and in the end reduces it to what containers have changed
    belonging.py    decides which new files must stay with the copy
    tree.py         works on one side, without following a symlink
    watches.py      learns which paths have changed
    kept.py         the place of the copies, and its limit
"""

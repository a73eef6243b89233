"""Builds the guest kernel once, from its source and ../patch, and keeps it in the cache.

Below, "host" means the real machine on which the guest kernel runs, not an emulated Docker host.

The idea of the patch
---------------------

A program learns about the world only through its kernel and a few instructions. If both answer the same in
each run, any program repeats itself, whatever its language and however many threads it has. User-mode Linux
is a good start: it is an ordinary process of the host, it runs one thread at a time, and with
time-travel=inf-cpu its clock jumps from timer to timer. The patch closes the remaining ways in which the host
shows through, and lets a seed make the choices that chance makes on a real machine.

The seed does not pick threads. Each system call takes a little virtual time, drawn from the seed, and
sometimes a container's thread stalls before a call. Timers then expire at other points of the programs, and
Linux's own scheduler produces another interleaving. So a real machine could have produced it, too.

The patch is a folder of new files, and not a diff: the linker sends each call of a kernel function F to our
__wrap_F. That is why it fits several releases of Linux. build.py makes the few edits that remain.

Its invariants
--------------

1. Random bytes come from the seed. The host adds nothing to the entropy pool (schedule.c).
2. Time is virtual. Computing takes none, but each system call and each reading of a clock takes some, so a
   loop that polls the clock ends (schedule.c, clock_page.h, processor.c).
3. The whole guest stands still while it waits for the host, so the host's speed changes nothing (host.c).
4. Work that depends on the host is invisible. A page fault that only restores one of the host's mappings
   takes no virtual time, and is not counted (mappings.c). A branch from a snapshot equals the run from boot
   (snapshot.c).

Its limits
----------

A thread that spins without a system call or page fault would stop the guest for ever. After 5 seconds of the
host's CPU time it is preempted. This step depends on the host, so the kernel counts it, and the run may not
repeat. Also, only some processors can trap cpuid, and so hide their random number instructions from programs.

Hence Shoal checks that a run repeats, and does not assume it. The kernel hashes the thread, number, address,
result and time of each system call into a fingerprint. A failed seed is played again, and must give the same
fingerprint and the same output (../outcome.py, ../experiment.py).

The kernel's cache key covers every file in ../patch. Even a changed comment there causes a new build.
"""

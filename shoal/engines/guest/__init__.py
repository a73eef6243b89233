"""Plays scenarios with real programs on virtual time, in a Linux kernel that a seed makes deterministic.

Start reading at experiment.py. It packs the guest's files (archives/), and boots the patched kernel
(machine.py, launcher.py, patch/). The code in inside/ runs in the guest: it plays the scenario, and sends the
result back through the device /dev/seeded. engine.py offers an experiment as an Engine.

The patch changes one line of the kernel's code and replaces its vDSO. All other hooks are made by the linker
(`ld --wrap`), so it fits several versions. QEMU with `-icount` would also find races between instructions,
but is several times slower.

A search does not favour runs that print new kinds of log lines, because that found none of the published bugs
(docs/reference/experiments/published-bugs.md) sooner.
"""

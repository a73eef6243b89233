"""Plays scenarios with real programs on virtual time, in a kernel whose every step follows from a seed.

experiment --> archives/ (all that the guest sees) --> machine --> launcher --> the kernel, with patch/
    ^                                                     ^                           |
    '---------------------- Result ----------------------'------ /dev/seeded ---- inside/: `shoal play`
"""

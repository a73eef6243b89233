"""Linux constants that a Python built against an old C library lacks, as conda-forge's 3.11.0 does."""

O_PATH = 0o1000_0000
"""open(2). The same on x86-64 and arm64."""
F_SETPIPE_SZ = 1031
"""fcntl(2)."""
CLOCK_BOOTTIME = 7
"""clock_gettime(2)."""

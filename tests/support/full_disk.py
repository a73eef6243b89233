"""Two programs for both worlds: one prepares files, the other uses them while the disk is full."""

BEFORE = """
import os
os.makedirs("/data", exist_ok=True); os.chdir("/data")
def new(name): return os.open(name, os.O_RDWR | os.O_CREAT)
os.posix_fallocate(new("reserved"), 0, 1 << 16)
os.write(new("written"), b"x" * 5000)
os.ftruncate(new("sparse"), 1 << 16); os.pwrite(new("sparse"), b"x", 8192)
os.ftruncate(new("partly"), 1 << 20); os.posix_fallocate(new("partly"), 8192, 8192)
"""
WHILE_FULL = """
import errno, os
os.chdir("/data")
def new(name, flags=0): return os.open(name, os.O_RDWR | os.O_CREAT | flags)
for call, expected in {
    "os.pwrite(new('reserved'), b'record', 8192)": 6,
    "os.write(new('reserved', os.O_DSYNC), b'record')": 6,
    "os.fdatasync(new('reserved'))": None,
    "os.posix_fallocate(new('reserved'), 0, 1 << 16)": None,
    "os.posix_fallocate(new('reserved'), 0, 1 << 17)": "ENOSPC",
    "os.write(new('reserved', os.O_APPEND), b'x')": "ENOSPC",
    "open('written', 'r+b', 0).write(b'y' * 5000)": 5000,
    "open('written', 'ab', 0).write(b'y' * 5000)": 3192,
    "open('written', 'ab', 0).write(b'y')": "ENOSPC",
    "os.pwrite(new('sparse'), b'y' * 100, 8192)": 100,
    "os.pwrite(new('sparse'), b'y', 0)": "ENOSPC",
    "os.posix_fallocate(new('sparse'), 0, 100)": "ENOSPC",
    "os.pwrite(new('partly'), b'y' * 8192, 8192)": 8192,
    "os.pwrite(new('partly'), b'y', 0)": "ENOSPC",
    "os.ftruncate(new('empty'), 1 << 16)": None,
    "os.write(new('empty'), b'x')": "ENOSPC",
    "os.fsync(os.open('.', os.O_RDONLY))": None,
}.items():
    try: found = eval(call)
    except OSError as error: found = errno.errorcode[error.errno]
    if found != expected: print(call, "gave", found)
print("right")
"""

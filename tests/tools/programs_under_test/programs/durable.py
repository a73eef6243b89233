"""Files that are still there, and whole, after a power failure."""

import json
import os


def save(path, value):
    """Replace a file. When this returns, the new content is on the disk (fsync(2), rename(2))."""
    with open(f"{path}.new", "w") as file:
        json.dump(value, file)
        file.flush()
        os.fsync(file.fileno())
    os.replace(f"{path}.new", path)
    folder = os.open(os.path.dirname(path), os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


def load(path, otherwise):
    """Return what was saved; else something else."""
    if not os.path.exists(path):
        return otherwise
    with open(path) as file:
        return json.load(file)

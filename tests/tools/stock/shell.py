"""What the tests on the stock machine share: commands as a user types them."""

import subprocess
from pathlib import Path

ALLOCATE = "dd if=/dev/zero of=/dev/null bs=100M count=1"
"""A command that needs 100 MB."""
KILLED = 137


def sh(command: str, code: int = 0) -> str:
    """Run a command, check its exit code, and return its stdout and stderr."""
    done = subprocess.run(
        ["bash", "-ec", command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    assert done.returncode == code, f"exit code {done.returncode} of {command}:\n{done.stdout}"
    return done.stdout.strip()


def keeper_groups() -> list[Path]:
    """The cgroups that systemd has delegated to keepers."""
    return list(Path("/sys/fs/cgroup").glob("user.slice/*/user@*/*/shoal-keeper-*"))

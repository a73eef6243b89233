"""The wrappers of system calls."""

import ctypes
import errno
from types import SimpleNamespace

import pytest

from shoal.system.linux import syscalls


def test_unshare_is_retried_after_a_signal_and_reports_other_errors(monkeypatch):
    errors = [errno.EINTR, errno.EPERM]

    def unshare(_):
        ctypes.set_errno(errors.pop(0))
        return -1

    monkeypatch.setattr(syscalls, "_libc", SimpleNamespace(unshare=unshare))
    with pytest.raises(PermissionError):
        syscalls.unshare(0)

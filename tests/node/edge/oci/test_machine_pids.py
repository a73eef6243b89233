"""A pidfd gives the machine's PID, unless the node cannot know that."""

import os

import pytest

from shoal.node.edge.oci.machine_pids import take_machine_pid
from shoal.system.linux import syscalls
from shoal.system.linux.root_advice import IN_IMAGE


def test_a_pid_is_the_real_one_or_impossible(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(IN_IMAGE, raising=False)
    assert take_machine_pid(7, syscalls.pidfd_open(os.getpid())) == os.getpid()
    assert take_machine_pid(7, None) > 1 << 22
    monkeypatch.setenv(IN_IMAGE, "1")
    assert take_machine_pid(7, syscalls.pidfd_open(os.getpid())) > 1 << 22

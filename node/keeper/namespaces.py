"""Moves the keeper into its Linux namespaces, where it is root and PID 1.

The keeper either creates the namespaces, joins those of the fast path process, or is started in them by crun.
If a step fails, the OSError's ``filename`` attribute names that step.
"""

import os

from shoal.system.linux import namespaces, syscalls

from . import control_groups, files


def create_keeper_namespaces(maps: namespaces.IdMaps) -> None:
    """Create the keeper's Linux namespaces, and fork a child that becomes PID 1 in them.

    This function returns only in the child. The parent exits.
    """
    control_group = control_groups.delegated_cgroup()
    namespaces.enter_new_user_namespace(maps)
    namespaces.become_root()
    _unshare_and_fork(syscalls.CLONE_NEWNET, control_group)


def join_fast_path_namespaces(user: int, network: int) -> None:
    """Join the fast path's user and network namespaces, given as descriptors, and create the other kinds.

    Execution continues in a forked child, which is PID 1. The calling process exits.
    """
    control_group = control_groups.delegated_cgroup()
    namespaces.join_user_namespace(user)
    namespaces.become_root()
    with namespaces.label_os_errors_with_step(namespaces.OTHERS_STEP):
        syscalls.setns(network, syscalls.CLONE_NEWNET)
    _unshare_and_fork(0, control_group)


def add_cgroup_namespace() -> None:
    """Move the keeper into a new cgroup namespace, if systemd has delegated a cgroup to it.

    This is needed when crun, rather than the keeper itself, has created the other namespaces.
    """
    if control_group := control_groups.delegated_cgroup():
        with namespaces.label_os_errors_with_step("control groups"):
            syscalls.unshare(syscalls.CLONE_NEWCGROUP)
            control_groups.move_to_child_cgroup(control_group)


def _unshare_and_fork(more: int, control_group: str) -> None:
    """Unshare the mount, PID, IPC, UTS and cgroup namespaces, and continue in a child that is PID 1.

    ``more`` holds further CLONE_NEW* flags. The parent process exits.
    """
    kinds = syscalls.CLONE_NEWNS | syscalls.CLONE_NEWPID | syscalls.CLONE_NEWIPC | syscalls.CLONE_NEWUTS
    namespaces.unshare(kinds | syscalls.CLONE_NEWCGROUP | more)
    if control_group:
        with namespaces.label_os_errors_with_step("control groups"):
            control_groups.move_to_child_cgroup(control_group)
    if os.fork():
        os._exit(0)
    syscalls.set_dumpable()


def mount_private_file_systems() -> None:
    """Mount a private /proc and cgroup tree, and a tmpfs for data that must not reach a disk."""
    syscalls.mount("", "/", flags=syscalls.MS_REC | syscalls.MS_PRIVATE)
    harmless = syscalls.MS_NOSUID | syscalls.MS_NODEV | syscalls.MS_NOEXEC
    syscalls.mount("proc", "/proc", "proc", harmless)
    syscalls.mount("tmpfs", control_groups.PLACE, "tmpfs", harmless, "size=64k")  # crun fails on cgroup v1
    if control_groups.is_in_child_cgroup():
        syscalls.mount("cgroup2", control_groups.PLACE, "cgroup2", harmless)
    syscalls.mount("tmpfs", files.PLACE, "tmpfs", harmless, "mode=0700")
    os.mkdir(files.SHARED)
    os.chmod(files.SHARED, 0o1777)

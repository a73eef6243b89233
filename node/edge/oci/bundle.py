"""Builds config.json, which describes a container to crun (opencontainers/runtime-spec, config.md).

The result is computed from the container's options and from the files that the node has prepared for it.
"""

import posixpath
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ...builtin_images.root_trees import MountableRootFileSystem
from ...errors import Failed
from ...keeper.files import secret_path
from ...keeper.own_id import OwnId
from ...model.image import OWNER_MAX
from ...model.mount import OUT_FOLDER, MountPoint
from ...runtime.environment import merge_environment
from ...runtime.runtime import ProgramSpec
from ...runtime.users import User, all_groups
from .bind_sources import redirect_dev_shm
from .confinement import ContainerSecuritySettings, compute_security_settings
from .host_files import resolve_host_paths
from .machine import MachineProperties
from .settings import (
    build_oci_rlimits,
    cgroup_limits,
    device_mappings,
    pid_limit_hooks,
    validated_sysctls,
)

DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
INIT = "/dev/docker-init"
"""The path of the `--init` program inside a container."""
SHARED_MEMORY_BYTES = 64 << 20
"""The size of /dev/shm, unless `--shm-size` says something else."""

_QUIET = ["nosuid", "noexec", "nodev"]


@dataclass(frozen=True, slots=True, kw_only=True)
class OciConfigInputs:
    """The files, user and machine properties that the node has prepared for a container's config.json."""

    machine: MachineProperties
    tree: MountableRootFileSystem
    directory: Path
    """The container's directory, with root/ and etc/."""
    user: User
    init: Path | None = None
    """The program that `--init` starts as PID 1; None without the option."""
    own_id: OwnId | None = None
    """Set if the container's user is the user who runs Shoal."""
    out_folder: Path | None = None
    """The folder that the container gets as /out."""

    @property
    def lacks_root(self) -> bool:
        """Whether the container has no user root, whom a hook needs."""
        return self.own_id is not None and not self.own_id.has_others


def build_oci_config(program: ProgramSpec, prepared: OciConfigInputs) -> dict[str, Any]:
    """Build the OCI config.json from which crun starts a container.

    Raises InvalidParameter or Failed if one of the container's options is invalid or unsupported.
    """
    spec, directory = program.container.spec, prepared.directory
    host = spec.host_config
    rights = compute_security_settings(spec, prepared.machine)
    shares_processes = program.pid_namespace_of is not None or host.get("PidMode") == "host"
    read_only_overlays = map(str, prepared.tree.machine_folders if host.get("ReadonlyRootfs") else ())
    return {
        "ociVersion": "1.0.2",
        "hostname": program.hostname,
        **({"domainname": spec.domainname} if spec.domainname else {}),
        "root": {"path": f"{directory}/root", "readonly": bool(host.get("ReadonlyRootfs"))},
        "process": build_oci_process_section(program, prepared, rights),
        "mounts": [
            *_system_mounts(host, rights, prepared.machine),
            *_image_bind_mounts(prepared.tree),
            *_etc_mounts(program, directory),
            *_out_mounts(prepared.out_folder),
            *map(
                _entry_for_requested_mount,
                redirect_dev_shm(resolve_host_paths(program.container.mounts, directory)),
            ),
            *_secret_mounts(program, directory),
            *(_mount_entry(there, "bind", here, ["bind"]) for here, there in device_mappings(host)),
            *([_mount_entry(INIT, "bind", str(prepared.init), ["bind", "ro"])] if prepared.init else []),
        ],
        "hooks": {} if shares_processes or prepared.lacks_root else pid_limit_hooks(host, prepared.machine),
        "linux": {
            "namespaces": [
                *({"type": kind} for kind in ("ipc", "uts", "mount")),
                *_pid_namespace(program),
                *([{"type": "cgroup"}] if prepared.machine.controllers else []),
                {"type": "network"},  # the keeper adds its path
                *([{"type": "user"}] if prepared.own_id else []),
            ],
            **(_id_mappings(prepared.own_id) if prepared.own_id else {}),
            "maskedPaths": list(rights.masked_paths),
            "readonlyPaths": [*rights.readonly_paths, *read_only_overlays],
            "sysctl": validated_sysctls(host),
            "cgroupsPath": f"/{directory.name}",
            "resources": cgroup_limits(host, prepared.machine),
            **({"seccomp": rights.seccomp} if rights.seccomp else {}),
        },
    }


def _id_mappings(own: OwnId) -> dict[str, Any]:
    return {
        f"{kind}Mappings": [
            {"containerID": inner, "hostID": outer, "size": size} for inner, outer, size in lines
        ]
        for kind, lines in own.maps.items()
    }


def _pid_namespace(program: ProgramSpec) -> list[dict[str, str]]:
    """Return the config.json entries that select a container's PID namespace.

    Normally there is one entry, which creates a namespace or joins that of another container. With `--pid
    host` there is none, so the container stays in the keeper's namespace.
    """
    if program.container.spec.host_config.get("PidMode") == "host":
        return []
    other = program.pid_namespace_of
    return [{"type": "pid", **({"path": f"/proc/{other.pid}/ns/pid"} if other is not None else {})}]


def build_oci_process_section(
    program: ProgramSpec, prepared: OciConfigInputs, rights: ContainerSecuritySettings
) -> dict[str, Any]:
    """Build the "process" section of config.json, for the container's main program."""
    spec, user = program.container.spec, prepared.user
    size = [number & 0xFFFF for number in spec.host_config.get("ConsoleSize", ())]
    own = [f"PATH={DEFAULT_PATH}", f"HOSTNAME={program.hostname}", *(["TERM=xterm"] if spec.tty else [])]
    return {
        "terminal": spec.tty,
        **({"consoleSize": {"height": size[0], "width": size[1]}} if spec.tty and len(size) == 2 else {}),
        "user": build_oci_user_section(user, prepared.own_id),
        "args": [*([INIT, "--"] if prepared.init else []), *program.container.arguments],
        "env": merge_environment([*own, *prepared.tree.environment, *program.environment], user.home),
        "cwd": posixpath.normpath(f"/{spec.working_directory.lstrip('/')}"),
        "capabilities": capability_sets(rights.capabilities),
        "rlimits": build_oci_rlimits(spec.host_config, prepared.machine, has_hooks=not prepared.lacks_root),
        "noNewPrivileges": rights.no_new_privileges,
        **({"oomScoreAdj": score} if (score := spec.host_config.get("OomScoreAdj")) else {}),
    }


def build_oci_user_section(user: User, own: OwnId | None = None) -> dict[str, Any]:
    """Build the "user" section of a container's config.json.

    As in Docker, the user's primary group is also listed among the supplementary groups.
    """
    others = {user.uid, *all_groups(user)} - ({own.uid, own.gid} if own else set())
    if (highest := max(others, default=0)) > OWNER_MAX:
        raise Failed(
            f"containers have no uid or gid above {OWNER_MAX}, such as {highest}: "
            "choose a lower one, as in --user 65534"
        )
    return {"uid": user.uid, "gid": user.gid, "additionalGids": list(all_groups(user))}


def capability_sets(names: Sequence[str]) -> dict[str, list[str]]:
    """Build a process's "capabilities" section."""
    full = [f"CAP_{name}" for name in names]
    return dict.fromkeys(("bounding", "effective", "permitted"), full)


def _system_mounts(
    host_config: Mapping[str, Any], rights: ContainerSecuritySettings, machine: MachineProperties
) -> list[dict[str, Any]]:
    pts = ["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620"]
    shared = host_config.get("ShmSize") or SHARED_MEMORY_BYTES
    access = "ro" if rights.readonly_paths else "rw"
    groups = _mount_entry("/sys/fs/cgroup", "cgroup", "cgroup", [*_QUIET, "ro"])
    memory = _mount_entry("/dev/shm", "tmpfs", "shm", [*_QUIET, "mode=1777", f"size={shared}"])  # noqa: S108
    return [
        _mount_entry("/proc", "proc", "proc", _QUIET),
        _mount_entry("/dev", "tmpfs", "tmpfs", ["nosuid", "strictatime", "mode=755", "size=65536k"]),
        _mount_entry("/dev/pts", "devpts", "devpts", pts),
        *([memory] if host_config.get("IpcMode") != "none" else []),
        _mount_entry("/dev/mqueue", "mqueue", "mqueue", _QUIET),
        _mount_entry("/sys", "sysfs", "sysfs", [*_QUIET, access]),
        *([groups] if machine.controllers else []),  # programs read there how much memory they may use
    ]


def _image_bind_mounts(tree: MountableRootFileSystem) -> list[dict[str, Any]]:
    options = ["rbind", "rro", "nosuid", "nodev"]  # the keeper applies "rro": not every crun knows it
    return [_mount_entry(bind.destination, "bind", str(bind.source), options) for bind in tree.binds]


def etc_file_mount_source(program: ProgramSpec, directory: Path, path: str) -> Path:
    """Return the file on this machine that is bind-mounted at ``path``, such as /etc/hostname.

    As in Docker, the file's path contains the container's id. Programs such as Jenkins read
    /proc/self/mountinfo to learn that id.
    """
    return directory / "containers" / program.container.id / Path(path).name


def _etc_mounts(program: ProgramSpec, directory: Path) -> list[dict[str, Any]]:
    return [
        _mount_entry(path, "bind", str(etc_file_mount_source(program, directory, path)), ["bind", "rw"])
        for path in program.etc_files
    ]


def _out_mounts(folder: Path | None) -> list[dict[str, Any]]:
    if folder is None:
        return []
    return [_mount_entry(OUT_FOLDER, "bind", str(folder), ["bind", "rw", "nosuid", "nodev"])]


def _secret_mounts(program: ProgramSpec, directory: Path) -> list[dict[str, Any]]:
    options = ["bind", "ro", "nosuid", "nodev", "noexec"]
    return [
        _mount_entry(file.path, "bind", secret_path(directory.name, number), options)
        for number, file in enumerate(program.private_files)
    ]


def _entry_for_requested_mount(point: MountPoint) -> dict[str, Any]:
    """Build the OCI config.json entry for a volume, bind mount or tmpfs that the user has requested.

    Bind mounts always get the options nosuid and nodev.
    """
    access = "ro" if point.read_only else "rw"
    if point.type == "tmpfs":
        quiet = [option for option in _QUIET if option.removeprefix("no") not in point.options]
        return _mount_entry(point.destination, "tmpfs", "tmpfs", [*quiet, access, *point.options])
    way = ("rbind", "rro" if point.read_only else "rw") if point.recursive else ("bind", access)
    options = [*way, "nosuid", "nodev", *([point.propagation] if point.propagation else [])]
    options += [option for option in point.options if option in ("noexec", "ro")]  # of a tmpfs volume
    return {
        **_mount_entry(point.destination, "bind", point.source, options),
        **({"subpath": point.subpath} if point.subpath else {}),  # the keeper resolves these two
        **({} if point.follows_links else {"exact": True}),
    }


def _mount_entry(destination: str, kind: str, source: str, options: Sequence[str]) -> dict[str, Any]:
    return {"destination": destination, "type": kind, "source": source, "options": list(options)}

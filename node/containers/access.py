"""Keeps a container from gaining more access to the real machine through its host's docker.sock.

When a container calls the API, its own access becomes the access limit of every container and service that it
creates, and is stored with them. If their options, image or mounts need more access, Forbidden is raised.

docs/reference/cluster/containers.md explains this rule, and node/api/container_socket.py applies it to the
API's routes.
"""

import hashlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from ..errors import Forbidden, NodeError
from ..model.access import ALL_VOLUMES, RealMachinePermissions, is_path_in_folders, volume_write_permission
from ..model.container import ContainerRecord, ContainerSpec
from ..model.image import ImageBaseAndLayers
from ..model.mount import DOCKER_ROOT, RUN, SOCKET, VOLUMES_ROOT, MountPoint
from ..runtime import capabilities, catalogue
from ..runtime.security_options import BUILT_IN, UNCONFINED, parse_security_options
from .container_records import ContainerRecordStore
from .defaults import BUILD_LABEL, find_namespace_owner
from .mounts import requested_mounts
from .volumes import Volumes

RULE = "a container's docker.sock gives no more of the real machine than that container has"
PRIVILEGED = "--privileged"
HOST_NETWORK = "--network host, which opens ports of the machine"

_PROGRAMS = "the machine's /usr and /opt, which the image shows"
_PYTHON = "the machine's Python packages, which the image shows"
_SELF_CONTAINED = ("", "alpine", "busybox", "hello-world", "nginx", "redis", "networkstatic/iperf3")
"""The built-in base images that expose no directory of the real machine."""
_HARMLESS = frozenset({
    "Annotations", "AutoRemove", "BlkioDeviceReadBps", "BlkioDeviceReadIOps", "BlkioDeviceWriteBps",
    "BlkioDeviceWriteIOps", "BlkioWeight", "BlkioWeightDevice", "CgroupnsMode", "ConsoleSize",
    "ContainerIDFile", "CpuCount", "CpuPercent", "CpuPeriod", "CpuQuota", "CpuShares", "CpusetCpus",
    "CpusetMems", "Dns", "DnsOptions", "DnsSearch", "ExtraHosts", "GroupAdd", "Init", "Isolation", "Links",
    "LogConfig", "Memory", "MemoryReservation", "MemorySwap", "MemorySwappiness", "NanoCpus",
    "OomKillDisable", "OomScoreAdj", "PidsLimit", "PortBindings", "PublishAllPorts", "ReadonlyRootfs",
    "RestartPolicy", "Runtime", "ShmSize", "Sysctls", "Tmpfs", "UTSMode", "Ulimits", "VolumeDriver",
})  # fmt: skip
_JUDGED = frozenset({
    "Binds", "CapAdd", "CapDrop", "IpcMode", "Mounts", "NetworkMode", "PidMode", "Privileged", "SecurityOpt",
    "VolumesFrom",
})  # fmt: skip
"""Any field of HostConfig that is in neither set counts as a right, so a new field is denied by default."""


def access_denied_error(what: str) -> Forbidden:
    """Build the Forbidden error for a request that a container may not make through docker.sock."""
    return Forbidden(f"{what}: {RULE}. Use the docker command of your machine for this")


def check_image_within_access_limit(files: ImageBaseAndLayers, limit: RealMachinePermissions) -> None:
    """Raise Forbidden if an image exposes files of the real machine that ``limit`` does not allow."""
    _check_within_access_limit(RealMachinePermissions(rights=_access_granted_by_image(files)), limit)


def _check_within_access_limit(needed: RealMachinePermissions, limit: RealMachinePermissions) -> None:
    if excess := needed.describe_limit_violation(limit):
        raise access_denied_error(f"refused: {excess}")


@dataclass(frozen=True, slots=True)
class AccessLimitChecker:
    """Works out a container's access to the real machine, and checks it against an access limit."""

    records: ContainerRecordStore
    volumes: Volumes
    next_tasks: Callable[[str], Iterable[tuple[ContainerSpec, ImageBaseAndLayers]]] = lambda _volume: ()
    """Returns the tasks that services could start on this host with a volume. Raises NodeError."""

    def access_limit_of_container(self, caller: ContainerRecord) -> RealMachinePermissions:
        """Return the access limit that applies to a container's requests through docker.sock."""
        spec, mounts = caller.spec, caller.mounts
        written = [mount for mount in _writable_volumes(mounts, self.volumes) if not mount.subpath]
        rights = (
            *_access_rights_without_root(spec, _image_files(caller), mounts),
            *map(_volume_write_permission, written),
        )
        is_full_root = spec.user.partition(":")[0] in ("", "0", "root") and "CapDrop" not in spec.host_config
        if not is_full_root:  # its own mounts and capabilities would give root more than they give it
            return RealMachinePermissions(rights=rights)
        whole = [mount for mount in mounts if _exposes_whole_source_directory(mount, mounts)]
        return self._access_granted_by_mounts(whole, (*rights, *_kernel_privileges(spec)))

    def check_and_confine_mounts(
        self,
        spec: ContainerSpec,
        files: ImageBaseAndLayers,
        mounts: Sequence[MountPoint],
        *,
        is_build: bool = False,
    ) -> tuple[MountPoint, ...]:
        """Check that a container created through docker.sock stays within its creator's access limit.

        The limit is taken from ``spec``. Return the mounts that the new container may use, or raise
        Forbidden.

        Set ``is_build`` for the containers of `docker build`. Their bind mounts do not count as access to the
        real machine, because the builder mounts only its own copies of files.
        """
        limit = spec.access_limit
        if limit is None:
            return tuple(mounts)
        _check_within_access_limit(self._needed_access(spec, files, () if is_build else mounts), limit)
        _check_within_access_limit(self._access_needed_for_shared_volumes(mounts, limit), limit)
        for identity in _joined_container_ids(spec):
            other = self.records.get(identity)
            if other is None:  # at the start, it could be the name of any container
                raise access_denied_error(f"there is no container {identity} to join")
            self.check_may_control_container(other, limit)
        for mount in mounts:
            if self.volumes.creates_bind_volume(mount):
                raise access_denied_error(f"the volume {mount.name} would be a name for {mount.source}")
        return tuple(self._confine_mount(mount, limit) for mount in mounts)

    def _confine_mount(self, mount: MountPoint, limit: RealMachinePermissions) -> MountPoint:
        if self._mounts_real_machine(mount):
            return replace(mount, follows_links=False, copy_up=False)
        if mount.copy_up and mount.read_only and self._is_used_by_privileged_container(mount, limit):
            return replace(mount, copy_up=False)  # filling an empty volume writes to it
        return mount

    def check_task_within_access_limit(self, spec: ContainerSpec, files: ImageBaseAndLayers) -> None:
        """Raise Forbidden if a task's container would get more access to this machine than its creator has.

        This is an early check. The host that later runs the task repeats it.
        """
        self.check_and_confine_mounts(spec, files, self._mounts_of(spec))

    def _mounts_of(self, spec: ContainerSpec) -> tuple[MountPoint, ...]:
        return self.volumes.resolve_mounts(requested_mounts(spec, self.records.find))[0]

    def check_may_control_container(self, container: ContainerRecord, limit: RealMachinePermissions) -> None:
        """Check that a docker.sock client with the access limit ``limit`` may control a container.

        Raises Forbidden if running programs in that container could give the client more access to the real
        machine than its limit allows.
        """
        excess = self.describe_excess_access(container, limit) or self._access_needed_for_shared_volumes(
            container.mounts, limit
        ).describe_limit_violation(limit)
        for other in self._containers_in_pid_namespace(container):
            if not excess and self.describe_excess_access(other, limit):
                excess = f"the processes of {other.name}"
        if _has_host_network(container, self.records) and HOST_NETWORK not in limit.rights:
            excess = HOST_NETWORK
        if excess:
            raise access_denied_error(f"the container {container.name} has {excess}")

    def check_may_restart_container(
        self, container: ContainerRecord, caller: ContainerRecord, limit: RealMachinePermissions
    ) -> None:
        """Check that the container ``caller`` may restart another container through docker.sock.

        Restarting a running container is normally allowed, since it gains no new access to the real machine.
        But a caller that can tamper with the target's files could take it over. In that case, Forbidden is
        raised unless the target is within the caller's access limit.
        """
        is_alone = (
            not _joined_container_ids(container.spec)
            and len(self._containers_in_pid_namespace(container)) == 1
        )
        is_plain = (
            is_alone and container.state.status == "running" and BUILD_LABEL not in container.spec.labels
        )
        others = [
            other
            for other in self.records.all_newest_first()
            if other.id != container.id and _mounts_docker_socket(other)
        ]
        # In any folder that the caller writes to, there may be a symlink on the way to a mount's source.
        # A caller that was made through the socket may have had such a folder among its makers.
        writes_folder = (
            caller.spec.access_limit is not None or self._access_granted_by_mounts(caller.mounts, ()).writable
        )
        # Any caller can make a container that writes to the host's own folders, such as /dev/shm.
        is_plain &= all(
            _is_tamper_proof_path(mount.host_path) for mount in container.mounts if mount.host_path
        )
        # The caller can enter other containers that have the socket, or has made them.
        if (
            not is_plain
            or writes_folder
            or any(_can_write_to_mounts_of(writer, container) for writer in (caller, *others))
        ):
            self.check_may_control_container(container, limit)

    def describe_excess_access(self, container: ContainerRecord, limit: RealMachinePermissions) -> str:
        """Describe one way in which a container exceeds an access limit; "" if it is within the limit."""
        if BUILD_LABEL in container.spec.labels:
            return "the build cache"
        for mount in container.mounts:
            if mount.follows_links and self._mounts_real_machine(mount):  # its path says nothing for certain
                return mount.source
        return self._needed_access(
            container.spec, _image_files(container), container.mounts
        ).describe_limit_violation(limit)

    def _needed_access(
        self, spec: ContainerSpec, files: ImageBaseAndLayers, mounts: Sequence[MountPoint]
    ) -> RealMachinePermissions:
        return self._access_granted_by_mounts(
            mounts, (*_kernel_privileges(spec), *_access_rights_without_root(spec, files, mounts))
        )

    def _access_granted_by_mounts(
        self, mounts: Sequence[MountPoint], rights: tuple[str, ...]
    ) -> RealMachinePermissions:
        found = [mount for mount in mounts if self._mounts_real_machine(mount)]
        return RealMachinePermissions(
            readable=tuple(mount.source for mount in found if mount.read_only),
            writable=tuple(mount.source for mount in found if not mount.read_only),
            rights=rights,
        )

    def _mounts_real_machine(self, mount: MountPoint) -> bool:
        return bool(mount.source) and not mount.host_path and not self.volumes.is_stored_on_node(mount)

    def _access_needed_for_shared_volumes(
        self, mounts: Sequence[MountPoint], limit: RealMachinePermissions
    ) -> RealMachinePermissions:
        """Return the permissions needed to write to volumes that are shared with more privileged containers.

        There is one permission for each writable volume in ``mounts`` that is also used by a container with
        more access to the real machine than ``limit`` allows.
        """
        shared = [
            mount
            for mount in _writable_volumes(mounts, self.volumes)
            if self._is_used_by_privileged_container(mount, limit)
        ]
        return RealMachinePermissions(rights=tuple(map(_volume_write_permission, shared)))

    def _is_used_by_privileged_container(self, volume: MountPoint, limit: RealMachinePermissions) -> bool:
        """Return whether a volume is mounted by a container that exceeds the given access limit.

        Tasks that a service could start later count too. Writing to such a volume could escalate privileges,
        because that container may run code from it.
        """
        if ALL_VOLUMES in limit.rights:
            return False
        folder = f"{VOLUMES_ROOT}/{volume.name}"
        for other in self.records.all_newest_first():
            is_user = any(
                mount.name == volume.name or is_path_in_folders(mount.host_path, folder)
                for mount in other.mounts
            )
            if is_user and self.describe_excess_access(other, limit):
                return True
        try:  # the caller can start a task: it scales the service, or removes the task before
            tasks = () if volume.is_anonymous else self.next_tasks(volume.name)
            return any(self._task_exceeds_limit(spec, files, limit) for spec, files in tasks)
        except NodeError:  # an invalid spec: what its tasks have is not known
            return True

    def _task_exceeds_limit(
        self, spec: ContainerSpec, files: ImageBaseAndLayers, limit: RealMachinePermissions
    ) -> bool:
        mounts = self._mounts_of(spec)
        has_users_folder = spec.access_limit is None and any(map(self._mounts_real_machine, mounts))
        return has_users_folder or bool(
            self._needed_access(spec, files, mounts).describe_limit_violation(limit)
        )

    def _containers_in_pid_namespace(self, container: ContainerRecord) -> list[ContainerRecord]:
        """Return all containers that share a PID namespace with ``container``, including itself.

        These containers can reach each other's files through /proc.
        """
        every = self.records.all_newest_first()
        joins = {other.id: other.spec.host_config.get("PidMode", "").partition(":")[2] for other in every}
        group, size = {container.id}, 0
        while size < len(group):
            size = len(group)
            pairs = [pair for pair in joins.items() if pair[1] and group & {*pair}]
            group |= {identity for pair in pairs for identity in pair}
        return [other for other in every if other.id in group]


def _has_host_network(container: ContainerRecord, records: ContainerRecordStore) -> bool:
    """Return whether a container uses the host's network, directly or via `--network container:NAME`."""
    mode, seen = container.spec.network_mode, set()
    while mode.startswith("container:") and mode not in seen:
        seen.add(mode)
        joined = find_namespace_owner(mode, records)
        mode = joined.spec.network_mode if joined is not None else ""
    return mode == "host"


def _writable_volumes(mounts: Sequence[MountPoint], volumes: Volumes) -> list[MountPoint]:
    return [mount for mount in mounts if not mount.read_only and volumes.is_stored_on_node(mount)]


def _mounts_docker_socket(container: ContainerRecord) -> bool:
    return any(mount.host_path in (RUN, SOCKET) for mount in container.mounts)


def _can_write_to_mounts_of(writer: ContainerRecord, container: ContainerRecord) -> bool:
    """Return whether ``writer`` has a writable mount that overlaps with a mount of ``container``."""
    written = [path for mount in writer.mounts if not mount.read_only for path in _source_paths(mount)]
    mounted = [path for mount in container.mounts for path in _source_paths(mount)]
    return any(
        is_path_in_folders(path, other) or is_path_in_folders(other, path)
        for path in written
        for other in mounted
    )


def _is_tamper_proof_path(host_path: str) -> bool:
    """Return whether a path of the emulated host is safe from tampering by a container with docker.sock.

    This holds for immutable files such as /etc/hostname, and for volumes, whose access is checked separately.
    """
    return host_path in (SOCKET, "/etc/hostname", "/etc/machine-id") or is_path_in_folders(
        host_path, VOLUMES_ROOT
    )


def _source_paths(mount: MountPoint) -> list[str]:
    """Return the paths where a mount's data is stored, to detect whether two mounts share files.

    Paths on the emulated host are ignored unless they are inside Docker's data directory.
    """
    if mount.host_path:
        return [mount.host_path] if is_path_in_folders(mount.host_path, DOCKER_ROOT) else []
    return [path for path in (mount.source, mount.name and f"{VOLUMES_ROOT}/{mount.name}") if path]


def _image_files(container: ContainerRecord) -> ImageBaseAndLayers:
    return catalogue.image_of_container(container).root_filesystem_sources


def _volume_write_permission(mount: MountPoint) -> str:
    return volume_write_permission(mount.name)


def _exposes_whole_source_directory(mount: MountPoint, mounts: Sequence[MountPoint]) -> bool:
    """Return whether a container can see every file under a mount's source directory.

    It cannot if the mount is non-recursive, uses a subpath, or is partly hidden by another mount.
    """
    others = (other for other in mounts if other is not mount)
    is_covered = any(is_path_in_folders(other.destination, mount.destination) for other in others)
    return mount.recursive and not mount.subpath and not is_covered


def _joined_container_ids(spec: ContainerSpec) -> list[str]:
    """Return the ids of the containers whose namespaces a container joins."""
    modes = (spec.network_mode, spec.host_config.get("PidMode", ""))
    return [mode.partition(":")[2] for mode in modes if mode.startswith("container:")]


def _access_granted_by_image(files: ImageBaseAndLayers) -> tuple[str, ...]:
    if files.base in _SELF_CONTAINED:
        return ()
    return (_PROGRAMS, _PYTHON) if files.base == "python" else (_PROGRAMS,)


def _access_rights_without_root(
    spec: ContainerSpec, files: ImageBaseAndLayers, mounts: Sequence[MountPoint]
) -> Iterator[str]:
    """Yield the access rights that every user in a container has, whether root or not."""
    yield from _access_granted_by_image(files)
    if spec.network_mode == "host":
        yield HOST_NETWORK
    for path in (mount.host_path for mount in mounts if not mount.read_only):
        if path in (DOCKER_ROOT, VOLUMES_ROOT):
            yield ALL_VOLUMES
        elif is_path_in_folders(path, VOLUMES_ROOT):
            yield f"write access to {path}"


def _kernel_privileges(spec: ContainerSpec) -> Iterator[str]:
    """Yield the kernel privileges that a container's options give to its root user."""
    host = spec.host_config
    if host.get("Privileged"):
        yield PRIVILEGED
    yield from (
        f"--cap-add {name}"
        for name in capabilities.effective_capabilities(host)
        if name not in capabilities.DEFAULT
    )
    if (profile := parse_security_options(host.get("SecurityOpt") or ()).seccomp) not in BUILT_IN:
        name = profile if profile == UNCONFINED else hashlib.sha256(profile.encode()).hexdigest()
        yield f"--security-opt seccomp={name}"
    if host.get("PidMode", "").partition(":")[0] not in ("", "container"):
        yield f"--pid {host['PidMode']}"
    if host.get("IpcMode", "") not in ("", "private", "shareable", "none"):
        yield f"--ipc {host['IpcMode']}"
    yield from (f"HostConfig.{key}={host[key]}" for key in sorted(host.keys() - _HARMLESS - _JUDGED))

"""Chooses a container's runtime: the one the user names, or else the first that can run it."""

from collections.abc import Sequence

from ..errors import InvalidParameter, NodeError
from ..model.container import ContainerRecord, ContainerSpec
from ..model.mount import DEVICES, SHARED_MEMORY, MountPoint
from ..runtime.catalogue import Image
from ..runtime.runtime import Runtime, VolumeStorage

ENGINE_RUNTIMES = ("runc", "io.containerd.runc.v2")
"""Docker's runtime names, which Compose files use. Here they mean any suitable runtime."""

NO_REAL_PROGRAMS = "This container runs a stub program, because real ones cannot run here"


class Runtimes:
    """The container runtimes of a node, such as `crun` and `simulated`, in order of preference."""

    def __init__(self, *runtimes: Runtime) -> None:
        self._runtimes = {runtime.name: runtime for runtime in runtimes}

    @property
    def names(self) -> Sequence[str]:
        """The names of all runtimes, the default first."""
        return tuple(self._runtimes)

    @property
    def default_runtime(self) -> Runtime:
        """The preferred runtime."""
        return next(iter(self._runtimes.values()))

    @property
    def volume_storage_backends(self) -> Sequence[VolumeStorage]:
        """The volume storage backends, one for each container runtime."""
        return [runtime.volumes for runtime in self._runtimes.values()]

    def for_container(self, container: ContainerRecord) -> Runtime:
        """Return a container's runtime. Raises InvalidParameter if the node no longer has it."""
        return self._runtime_by_name(container.runtime)

    def _runtime_by_name(self, name: str) -> Runtime:
        runtime = self._runtimes.get(name)
        if runtime is None:
            raise InvalidParameter(f"unknown or invalid runtime name: {name}")
        return runtime

    async def choose_for_container(
        self,
        spec: ContainerSpec,
        image: Image,
        mounts: Sequence[MountPoint],
        joined: ContainerRecord | None,
    ) -> tuple[Runtime, str]:
        """Choose the runtime of a new container, and return it with a notice for the user (or "").

        ``joined`` is the container named in `--network container:NAME`, if any; the new container must use
        the same runtime. Raises InvalidParameter if no runtime can run the container.
        """
        wanted = spec.host_config.get("Runtime") or ""
        if wanted in ENGINE_RUNTIMES:
            wanted = ""
        if joined is not None:
            if wanted not in ("", joined.runtime):
                raise InvalidParameter(
                    f"{joined.name} runs with the runtime {joined.runtime}, and a container that shares its "
                    f"network must do so, too: leave out --runtime {wanted}"
                )
            wanted = joined.runtime
        first_error: NodeError | None = None
        candidates = [self._runtime_by_name(wanted)] if wanted else list(self._runtimes.values())
        for runtime in candidates:
            error = await runtime.unavailable_error(image, mounts)
            if runtime.name == "simulated" and error is None:
                try:
                    _check_stub_program_mounts(mounts)
                except InvalidParameter as refusal:
                    error = refusal
            if error is None:
                return runtime, f"{NO_REAL_PROGRAMS}: {first_error}" if first_error else ""
            first_error = first_error or error
        raise InvalidParameter(f"cannot run the image {image.name}: {first_error}")


def _check_stub_program_mounts(mounts: Sequence[MountPoint]) -> None:
    """Raise InvalidParameter if a container mounts a path that is available only to real programs.

    This applies to most paths of the emulated host, because a stub program would see the real machine's files
    there instead.
    """
    paths = [mount.source for mount in mounts if mount.host_path not in ("", DEVICES, SHARED_MEMORY)]
    if paths:
        raise InvalidParameter(f"only real programs, in a live cluster, can mount {paths[0]} of their host")

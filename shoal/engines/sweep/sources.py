"""Finds the files that the programs of a sweep read, to tell whether they are still the same."""

import os
import threading
from collections.abc import Callable, Collection, Iterator, Mapping
from pathlib import Path

from shoal.engines.search.pools.worker_files import digests_of_folder, require_same_files
from shoal.engines.sweep.player import Measurement
from shoal.engines.sweep.points import LoadedPoint
from shoal.node.containers.host_paths import is_emulated_host_path
from shoal.scenario.schema.declared import all_programs

type Digests = Mapping[str, Mapping[str, str]]
"""For each mounted file or folder, the digest of each file in it."""

_OF_THE_KERNEL = ("/dev", "/proc", "/sys")


class SourceDigests:
    """Computes the digests of each mounted folder once. They leave out the command's own ``outputs``."""

    def __init__(self, outputs: Collection[Path]) -> None:
        redirected = (Path(f"/proc/self/fd/{descriptor}") for descriptor in (1, 2))
        self._outputs = {path.resolve() for path in (*outputs, *redirected)}
        self._digests: dict[str, Mapping[str, str]] = {}

    def of(self, loaded: LoadedPoint) -> Digests:
        """Return the digests of what a point mounts, or builds its images from."""
        for source in (sources := [*_sources_of(loaded)]):
            if source not in self._digests:
                found = digests_of_folder(source)
                self._digests[source] = {
                    name: digest for name, digest in found.items() if not self._is_output(Path(source, name))
                }
        return {source: self._digests[source] for source in sources}

    def _is_output(self, file: Path) -> bool:
        # `tee` has just emptied the file that gets the command's output.
        is_empty = file.suffix != ".py" and not file.stat().st_size
        return is_empty or file.resolve() in self._outputs


def _sources_of(loaded: LoadedPoint) -> Iterator[str]:
    model = loaded.model or {}
    paths = [program.files for _, program in all_programs(loaded.scenario)]
    for service in model.get("services", {}).values():
        paths += [mount["source"] for mount in service.get("volumes", ()) if mount["type"] == "bind"]
        paths.append(service.get("build", {}).get("context", ""))
    for kind in ("secrets", "configs"):
        paths += [entry.get("file", "") for entry in model.get(kind, {}).values()]
    for path in dict.fromkeys(paths):
        is_of_kernel = any(map(Path(path).is_relative_to, _OF_THE_KERNEL)) or path == "/"
        if os.path.exists(path) and not (is_of_kernel or is_emulated_host_path(path)):
            yield path


def play_with_same_files(
    digests: Digests, play: Callable[[threading.Event], Measurement], cancelled: threading.Event
) -> Measurement:
    """Play a run on a Dask worker. Raises Unsupported unless its machine has the user's own files."""
    for source, wanted in digests.items():
        require_same_files(source, wanted)
    return play(cancelled)

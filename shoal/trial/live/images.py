"""Brings images to the tests' own containers, and the very images of the first copy to further copies."""

import tempfile
import threading
from collections.abc import Callable
from typing import IO

from shoal.cluster.record import cluster_directory_path
from shoal.docker import api
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.live.images.hosts import HostImages
from shoal.engines.live.images.imitations import has_registry
from shoal.engines.live.images.supply import ImageSupplier, hosts_of_cluster
from shoal.engines.live.images.wanted import WantedImage
from shoal.node.runtime import catalogue


def supply_image(
    cluster: str, add_notes: Callable[..., None], name: str, host: str, *, local_images: bool
) -> None:
    """Bring a host an image of the user's engine, or the original of an imitation. Raises Unsupported."""
    # The image of a step is taken if it is there. It is pulled only in the place of an imitation.
    wanted = WantedImage(name, host, prefers_original=True, step=0)
    supplier = ImageSupplier(
        [wanted],
        hosts_of_cluster(cluster),
        lambda _: None,
        local_images=local_images,
        needs_originals=has_registry({}, cluster),
    )
    supplier.prepare()
    add_notes(*supplier.notes)


class ImagesOfFirstCopy:
    """Saves each image once. Methods raise EngineApiError, ImageTransferFailed and OSError."""

    def __init__(self, cluster: str, project: DeployableComposeProject) -> None:
        self._cluster, self._project = cluster, project
        self._archives: dict[str, IO[bytes]] = {}
        self._lock = threading.Lock()
        self.is_cancelled = False
        """Once another thread sets this, no further transfer begins."""

    def copy_to(self, cluster: str, project: DeployableComposeProject) -> None:
        """Load into the hosts of another cluster the images of their services."""
        sources, targets = hosts_of_cluster(self._cluster), hosts_of_cluster(cluster)
        with self._lock:
            for service, definition in project.compose_file_for_hosts()["services"].items():
                if self.is_cancelled:
                    return
                name, source = definition["image"], sources[self._project.node_of(service)]
                for node in set(project.hosts_of(service)):
                    wanted = source.find_id(name)
                    if (
                        wanted not in catalogue.built_in_image_records()
                        and targets[node].find_id(name) != wanted
                    ):
                        targets[node].load(self._archive_of(name, source))

    def _archive_of(self, name: str, source: HostImages) -> IO[bytes]:
        if name not in self._archives:
            archive = tempfile.TemporaryFile(dir=cluster_directory_path(self._cluster))  # noqa: SIM115 - see close()
            source.engine.download(api.images.save(name), archive)
            self._archives[name] = archive
        return self._archives[name]

    def close(self) -> None:
        """Delete the saved images."""
        for archive in self._archives.values():
            archive.close()

"""Decides where each image of a run comes from: the user's engine, the host itself, or a registry."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial

from shoal.cluster.record import require_running_cluster
from shoal.docker.api.errors import EngineApiError
from shoal.docker.local_engines import (
    OPTION,
    VARIABLE,
    LocalEngineError,
    LocalEngines,
    LocalImage,
)
from shoal.engines.live.images.copies import ImageCopier
from shoal.engines.live.images.hosts import HostImages, ImageTransferFailed
from shoal.engines.live.images.imitations import describe_stand_in, stand_in_for
from shoal.engines.live.images.wanted import WantedImage, is_built_in_image, is_wanted
from shoal.judge.verdict import DiscountedFinding, Finding, discount, discount_findings
from shoal.node.errors import NodeError
from shoal.node.model.image import short_digest
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.scenario.results.result import Result
from shoal.testbed.interface import Unsupported


def hosts_of_cluster(cluster: str) -> dict[str, HostImages]:
    """Return the images of each host of a running cluster. Raises ClusterError."""
    configs = (entry.config for entry in require_running_cluster(cluster).nodes)
    return {config.name: HostImages(config.socket_path) for config in configs}


class ImageSupplier:
    """Brings the images ``used`` to ``hosts``. It asks the user's engine only with ``local_images``.

    With ``needs_originals``, it refuses a built-in image in the place of one that it has looked for.
    """

    def __init__(
        self,
        used: Sequence[WantedImage],
        hosts: Mapping[str, HostImages],
        log: Callable[[str], None],
        *,
        local_images: bool,
        needs_originals: bool = False,
    ) -> None:
        self._needs_originals = needs_originals
        self._used, self._hosts, self._log = used, hosts, log
        self._wanted = [*filter(is_wanted, used)]
        self._engines = LocalEngines(is_enabled=local_images)
        self.notes: list[str] = []
        """For the result: which images come from the user's engine, are imitations, or are not built."""
        self.taken_layers: set[str] = set()
        self._failed_pulls: set[str] = set()

    def prepare(self) -> None:
        """Take the user's images, and pull the others that the set-up needs. Raises Unsupported.

        The image of a step is not pulled yet, because an earlier step may make it.
        """
        uses = [use for use in self._wanted if use.pull_policy != "always"]
        for name in dict.fromkeys(use.name for use in uses):
            if image := self._engines.find(name):
                try:
                    self._take(image, [use for use in uses if use.name == name])
                except (LocalEngineError, ImageTransferFailed, EngineApiError, NodeError, OSError) as error:
                    raise Unsupported(
                        f"the image {name} cannot be taken from {image.command}: {error}. "
                        f"{OPTION} leaves that engine out"
                    ) from None
        for problem in self._engines.problems:
            self._log(problem)
        for use in self._wanted:
            if use.step is None:
                self.require(use)
            if use.buildkit_feature:
                self._note(
                    f"Shoal does not build {use.name}, because {use.buildkit_feature} needs BuildKit: "
                    "after a change, run docker compose build"
                )
        for use in self._used:
            if imitation := stand_in_for(use):
                try:
                    self._pull_original_or_note(use, imitation)
                except EngineApiError as error:
                    raise Unsupported(f"the image {use.name} cannot be inspected: {error}") from None

    def _pull_original_or_note(self, use: WantedImage, imitation: catalogue.Image) -> None:
        may_pull = use.prefers_original and is_built_in_image(use.name) and use.pull_policy != "never"
        name = str(parse_image_reference(use.name))
        for node, host in self._hosts_of(use).items():
            if host.find_id(name) != imitation.id:
                continue
            reason = "it has not been pulled"
            if may_pull and name not in self._failed_pulls:
                self._log(f"Pulling {use.name} on {node}")
                try:
                    host.pull(name, use.platform)
                    continue
                except ImageTransferFailed as error:
                    reason = str(error)
                    self._failed_pulls.add(name)
            if self._needs_originals and is_wanted(use):
                raise Unsupported(
                    f"Shoal has only its built-in imitation of {name}, because {reason}. "
                    f"{self._advice(use)}. To choose the imitation, name {imitation.name}:{catalogue.TAG}, "
                    "or set SHOAL_NODE_INTERNET=false and no registry_mirror"
                )
            self._note(describe_stand_in(use, imitation))

    def require(self, use: WantedImage) -> None:
        """Pull an image on the hosts that lack it. Raises Unsupported."""
        hosts = self._hosts_of(use)
        unfit = (None, *catalogue.built_in_image_records()) if use.buildkit_feature else (None,)
        try:
            # One host is enough for a swarm service: a constraint may keep its tasks there.
            if any(host.find_id(use.name) not in unfit for host in hosts.values()):
                return
            if use.buildkit_feature:
                raise ImageTransferFailed(f"Shoal cannot build it, as {use.buildkit_feature} needs BuildKit")
            if use.pull_policy == "never":
                raise ImageTransferFailed("its pull_policy is never")
            self._log(f"Pulling {use.name} on {', '.join(hosts)}")
            for host in hosts.values():
                host.pull(use.name, use.platform)
        except (ImageTransferFailed, EngineApiError) as error:
            raise Unsupported(
                f"the image {use.name} is not available: {error}. {self._advice(use)}"
            ) from None

    def excuse_missing_images(self, result: Result) -> Result:
        """Return the result with the findings discounted that follow a step whose image is not available."""
        began = {done.number: done.began for done in result.steps}
        for use in self._wanted:
            if result.verdict.findings and use.is_required and use.step is not None and use.step in began:
                try:
                    self.require(use)
                except Unsupported as error:
                    excuse = partial(_discount_since, began[use.step], str(error))
                    result = result.with_outcomes(
                        check.with_verdict(discount_findings(check.verdict, excuse))
                        for check in result.checks
                    )
        return result

    def _hosts_of(self, use: WantedImage) -> Mapping[str, HostImages]:
        return {use.host: self._hosts[use.host]} if use.host in self._hosts else self._hosts

    def _take(self, image: LocalImage, uses: Sequence[WantedImage]) -> None:
        name = uses[0].name
        platforms = {host: use.platform for use in uses for host in self._hosts_of(use).values()}
        with closing(ImageCopier(image, name, self._log)) as copier:
            for host, platform in platforms.items():
                if (architecture := host.architecture()) is None:
                    continue
                if image.platform.runs_on_platform(platform or architecture):
                    copier.copy_to(host)
                    self.taken_layers.update(image.layers)
                    self._note(f"the image {name} ({short_digest(image.id)}) is taken from {image.command}")
                else:
                    self._log(
                        f"The image {name} is not taken from {image.command}: it is for {image.platform}"
                    )

    def _note(self, note: str) -> None:
        if note not in self.notes:
            self.notes.append(note)

    def _advice(self, use: WantedImage) -> str:
        if use.pull_policy == "always" or parse_image_reference(use.name).digest:
            return "To take it from your Docker or Podman engine, name it by a tag, and force no pull"
        advice = "Build, pull or load it in your Docker or Podman engine"
        if self._engines.is_enabled:
            return f"{advice}: Shoal takes it from there"
        return f"{advice}, and run without {OPTION} and {VARIABLE}=false"


def _discount_since(since: float, cause: str, finding: Finding) -> DiscountedFinding | None:
    return discount(finding, cause) if finding.at >= since else None

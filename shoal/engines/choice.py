"""Decides whether the simulator or the guest kernel plays a scenario."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from shoal.node.errors import Unavailable
from shoal.scenario.files.grid import Point
from shoal.scenario.files.load import read_file, resolve_references
from shoal.scenario.files.node_settings import MIRROR, has_internet, permitted_settings
from shoal.scenario.schema.model import Scenario
from shoal.scenario.validation.needs import EngineFeature, unmet_engine_requirements
from shoal.system.machine.architecture import why_no_guest_kernel
lazy from shoal.docker.compose.program.reading import read_model
lazy from shoal.docker.compose.scenario_project import ComposeReader
lazy from shoal.docker.local_engines import LocalEngines
lazy from shoal.engines.live.images.wanted import wanted_images


@dataclass(frozen=True, slots=True)
class EngineChoice:
    """The decision to play a scenario in the simulator or in the guest kernel, with the reason for it."""

    is_guest: bool
    because: str

    def __str__(self) -> str:
        return f"in the {'guest kernel' if self.is_guest else 'simulator'}, because {self.because}"


def choose_engine(scenario: Scenario, *, guest: bool = False, no_original: str = "") -> EngineChoice:
    """Choose the simulator if it supports everything in a scenario, and otherwise the guest kernel.

    ``guest`` forces the guest kernel.

    A scenario that pins the version of a built-in image normally needs the guest kernel, which runs the real
    image. It falls back to the simulator and the built-in image if the guest kernel cannot play the scenario,
    or if the caller passes ``no_original``, a reason why the real image cannot be used.
    """
    if guest:
        return EngineChoice(True, "you asked for it")
    missing = unmet_engine_requirements(scenario, "simulator")
    if not missing:
        return EngineChoice(False, "it can play every image and fault of the scenario")
    for need in missing:
        if need.feature is not EngineFeature.VERSION:
            return EngineChoice(True, need.reason)
    if in_guest := unmet_engine_requirements(scenario, "guest"):
        no_original = f"only it can play {in_guest[0].feature.value}"
    if no_original:
        return EngineChoice(False, f"{no_original}, although {missing[0].reason}")
    return EngineChoice(True, missing[0].reason)


def load_scenario_and_choose_engine(  # noqa: PLR0913 - all but the file are optional
    file: Path,
    *,
    guest: bool = False,
    traces: bool = False,
    has_cluster: bool = False,
    local_images: bool = True,
    allow_local: bool = False,
    point: Point | None = None,
    quiet: bool = False,
) -> tuple[Scenario, EngineChoice]:
    """Read a scenario file, and choose between the simulator and the guest kernel for it.

    ``guest`` forces the guest kernel. ``traces`` says that the user has given --trace, which only the
    simulator supports. ``has_cluster`` says that a running cluster supplies the images, so that no registry
    is needed. With ``local_images``, the user's engine can do so too. ``allow_local`` lets the
    scenario's settings act on this machine. ``read_file`` explains ``point`` and ``quiet``.
    Raises ScenarioError, Unsupported.
    """
    scenario, positions = read_file(
        file, quiet=quiet, allow_local=allow_local, read_model=_read_model, point=point
    )
    choice = choose_engine(scenario, guest=guest, no_original="only it has --trace" if traces else "")
    if choice.is_guest and not (has_cluster or _is_image_registry_available(scenario)):
        offline = choose_engine(scenario, guest=guest, no_original="no registry may be asked")
        if offline.is_guest or not (local_images and _local_engine_has_all_images(scenario)):
            choice = offline
    if not choice.is_guest:
        return resolve_references(scenario, positions, file, simulated=True), choice
    return resolve_references(scenario, positions, file, projects=ComposeReader(_read_model)), choice


def require_engine(scenario: Scenario, choice: EngineChoice, live: str) -> None:
    """Raise Unavailable if this machine's architecture lacks the chosen engine.

    ``live`` is what the user would write to play the scenario on a live cluster instead.
    """
    if not choice.is_guest or not (reason := why_no_guest_kernel()):
        return
    advice = f"play real programs in real time, with {live}"
    if missing := unmet_engine_requirements(scenario, "live"):
        advice = f"use an x86-64 machine, since a live cluster cannot play it either ({missing[0].reason})"
    raise Unavailable(f"{reason}: {advice}. The scenario would play {choice}")


def _read_model(paths: Sequence[Path], variables: Mapping[str, str] | None = None) -> Mapping[str, Any]:
    return read_model(paths, variables=variables)


def _local_engine_has_all_images(scenario: Scenario) -> bool:
    engines = LocalEngines(is_enabled=True)
    names = {use.name for use in wanted_images(scenario, None) if use.is_required}
    return bool(names) and all(map(engines.find, names))


def _is_image_registry_available(scenario: Scenario) -> bool:
    mirror = permitted_settings(scenario.settings).get("registry_mirror") or os.environ.get(MIRROR)
    return bool(mirror) or has_internet()

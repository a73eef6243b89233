"""Describes what a sweep measures, so that only the same experiment can add rows to its folder."""

import hashlib
import json
import os
from pathlib import Path

import msgspec

from shoal.engines.search.pools.worker_files import digests_of_folder
from shoal.engines.sweep.plan import SweepRequest
from shoal.engines.sweep.points import PointReader
from shoal.engines.sweep.sources import SourceDigests
from shoal.scenario.files.load import parse_scenario_file
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.results.guest_run import WORLD
from shoal.system.versions.release import current_release

PLACES = {"live": "live", "simulated": "in the simulator", WORLD: "in the guest kernel"}
"""Where a sweep plays, by the name of its engine."""


class SweepIdentity(msgspec.Struct, frozen=True, kw_only=True):
    """The inputs of a sweep. It has only digests of them, since they can hold secrets."""

    release: str
    world: str
    first_seed: int
    scenario: str
    values: str
    options: str
    resolved: str
    """The first point as it is played, with what it takes from the environment and from other files."""
    files: dict[str, dict[str, str]]
    """For each mounted file or folder, relative to the scenario's folder, the digest of each file in it."""

    def describe_difference(self, new: SweepIdentity, file: Path) -> str:
        """Return how this stored sweep differs from ``new``, whose scenario is ``file``; "" if in nothing."""
        differences = (
            (self.world != new.world, f"was played {PLACES.get(self.world, self.world)}"),
            (self.scenario != new.scenario, f"has another scenario, or {file} has changed since"),
            (self.values != new.values, "has other values of --vary"),
            (self.first_seed != new.first_seed, f"begins with the seed {self.first_seed}"),
            (self.options != new.options, "has another --python, --accept or --name"),
            (self.release != new.release, f"was played by Shoal {self.release}"),
            (self.resolved != new.resolved, "has another Compose project, table of round trips or variable"),
        )
        for differs, text in differences:
            if differs:
                return text
        # A new file does not count: it is more likely her notes or her plots than a part of a program.
        for source, stored in self.files.items():
            found = digests_of_folder(str(path := file.parent / source))
            for name, digest in stored.items():
                if found.get(name) != digest:
                    return f"has another version of {os.path.normpath(path / name)}"
        return ""


def identity_of(
    request: SweepRequest, world: str, points: PointReader, sources: SourceDigests
) -> SweepIdentity:
    """Return the identity of a sweep. Comments and the number of repetitions are no part of it."""
    options, folder, first = request.options, request.file.parent.resolve(), points.first
    files = {
        os.path.relpath(source, folder): dict(digests)
        for loaded in (first, *(loaded for _, loaded in points.neighbours))
        for source, digests in sources.of(loaded).items()
    }
    unnamed = msgspec.structs.replace(first.in_file, title="", compose="")
    resolved = scenario_to_yaml(unnamed) + json.dumps(first.model, sort_keys=True)
    return SweepIdentity(
        release=current_release(),
        world=world,
        first_seed=request.first_seed,
        scenario=_digest_of(parse_scenario_file(request.file)[0]),
        values=_digest_of(request.grid.values),
        options=_digest_of([dict(options.python), sorted(options.accept), options.cluster]),
        resolved=_digest_of(resolved.replace(str(folder), ".")),
        files=files,
    )


def _digest_of(value: object) -> str:
    return hashlib.sha256(json.dumps(value, default=str).encode()).hexdigest()[:16]

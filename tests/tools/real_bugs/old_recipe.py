"""Writes the nearest recipe for a version without the common one: faults by the clock, no crash points."""

from __future__ import annotations

from pathlib import Path

import yaml

from shoal.scenario.schema.chaos_kinds import UNTIL_S


def with_old_recipe(file: Path) -> str:
    """Return the text of a scenario, which can be stored in any folder."""
    scenario = yaml.safe_load(file.read_text())
    (recipe,) = scenario["chaos"]
    targets, kinds = recipe["containers"], ["kill", "restart", "pause"]
    has_disks = "data" in scenario
    if has_disks:
        kinds.append("slow-disk")
    if len(targets) > 1:
        kinds += ["partition", "one-way", "delay", "loss"]
    times = {"every": ["200ms", "2s"], "for": ["100ms", "4s"], "until": f"{UNTIL_S:g}s"}
    chaos = [{"containers": targets, "do": kinds, "pick": ["one", "majority", "all"], **times}]
    if "command" in recipe:  # in an entry of its own, so that a kill can come meanwhile
        chaos.append({"containers": targets, "do": ["command"], "command": recipe["command"], **times})
    if has_disks and "power-failure" not in recipe.get("without", ()):  # only a whole host can lose power
        chaos.append({"nodes": ["node-1"], "do": ["kill"], **times, "every": ["3s", "12s"]})
    return yaml.safe_dump(scenario | {"compose": str(file.parent / scenario["compose"]), "chaos": chaos})

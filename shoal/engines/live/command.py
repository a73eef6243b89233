"""Words the command that plays a scenario again on a live cluster."""

import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from shoal.scenario.files.grid import Point
from shoal.system.advice.suggestions import suggested_command


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveOptions:
    """The options of `shoal play` that a replay needs too."""

    cluster: str = ""
    """The name of a running cluster; "" to start one."""
    python: str = ""
    accept: Sequence[str] = ()
    allow_local: bool = False
    local_images: bool = True

    def command_for(self, file: Path, point: Point, seed: int | None) -> str:
        """Return the `shoal play` command for one point of a file."""
        given = {"--name": self.cluster, "--seed": "" if seed is None else str(seed), "--python": self.python}
        words = [str(file), *vary_options(point)]
        words += [word for option, value in given.items() if value for word in (option, value)]
        for accepted in self.accept:
            words += ["--accept", accepted]
        if self.allow_local:
            words.append("--allow-local")
        if not self.local_images:
            words.append("--no-local-images")
        return suggested_command(f"play {shlex.join(words)}")


def vary_options(point: Point) -> list[str]:
    """Return the words with which a command chooses one point of a sweep."""
    return [word for name, value in point.items() for word in ("--vary", f"{name}={value}")]

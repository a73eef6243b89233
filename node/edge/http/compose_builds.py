"""Refuses the build of a Compose service that has `dockerfile_inline`, wherever its Compose file lies.

The request does not show that key (builder/inline_dockerfile.py). So the Compose command that has sent it
runs once more, to print its project.
"""

import asyncio
import os
import subprocess
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from shoal.system.machine import timeouts

from ...api.http import Answer, Request, json_response
from ...builder.inline_dockerfile import COMPOSE_LABEL, refuse_inline_service
from ...errors import InvalidParameter
from .engine_server import Application

BUILDING_VERBS = ("build", "create", "run", "scale", "up", "watch")
OPTIONS_WITH_NAMES = ("-f", "--file", "-p", "--project-name", "--profile", "--project-directory", "--context")


@dataclass(frozen=True, slots=True)
class InlineDockerfileGuard:
    """An Engine API wrapper that lets Compose build no other Dockerfile than the one of its service."""

    app: Application

    def streams_request_body(self, request: Request) -> bool:
        return self.app.streams_request_body(request)

    async def handle_request(self, request: Request) -> Answer:
        if request.path.endswith("/build") and COMPOSE_LABEL in request.query_value("labels"):
            project = await asyncio.to_thread(_project_of, request.client_pid)
            try:
                refuse_inline_service(project, request.query_values("t"))
            except InvalidParameter as error:
                async for _ in request.iter_body_chunks():  # or Compose reports a broken pipe
                    pass
                return json_response({"message": str(error)}, 400)
        return await self.app.handle_request(request)


def _project_of(client: int) -> bytes:
    """Return the project of a process as JSON; nothing unless it is Compose, with all of our own rights."""
    process = Path(f"/proc/{client}")
    try:
        words = _read_words(process / "cmdline")
        verbs = [
            place
            for place, (before, word) in enumerate(pairwise(words), start=1)
            if word in BUILDING_VERBS and before not in OPTIONS_WITH_NAMES
        ]
        if not (verbs and "compose" in Path(words[0]).name and _has_our_rights(process)):
            return b""
        return subprocess.run(  # noqa: S603
            [*words[: verbs[0]], "--profile", "*", "config", "--format", "json"],
            executable=process / "exe",
            cwd=process / "cwd",
            env=dict(word.split("=", 1) for word in _read_words(process / "environ") if "=" in word),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=timeouts.HANG_S * timeouts.timeout_scale_factor(),
            check=False,
        ).stdout
    except OSError, subprocess.TimeoutExpired:
        return b""


def _read_words(path: Path) -> list[str]:
    return os.fsdecode(path.read_bytes()).split("\0")


def _has_our_rights(process: Path) -> bool:
    """Return whether running a process's program here gives it nothing that it lacks. Raises OSError."""
    is_beside_us = all(
        (process / "ns" / kind).samefile(f"/proc/self/ns/{kind}") for kind in ("user", "mnt", "net")
    )
    return is_beside_us and process.stat().st_uid == os.geteuid()

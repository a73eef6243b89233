"""Serves the routes of images, as if all hosts had one store."""

import asyncio
import json
import tarfile
import tempfile
from collections.abc import AsyncGenerator
from contextlib import suppress
from dataclasses import replace
from typing import IO
from urllib.parse import urlencode

from shoal.docker import api
from shoal.docker.api.forwarding import request_for
from shoal.docker.compose.names import image_of
from shoal.engines.live.images.imitations import stand_in_for
from shoal.engines.live.images.wanted import WantedImage
from shoal.node.api.http import (
    JSON_TYPE,
    Answer,
    Request,
    StreamingResponse,
    json_bytes,
    json_response,
)
from shoal.node.api.router import route
from shoal.node.errors import Failed, NotFound
from shoal.node.model.gaps import Gap
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy.state import EngineState

REMEMBERED_MAX = 1000
"""Further builds run again each time, and further names are not looked up in the user's engine."""


class ImageRoutes:
    """The routes of images. Each image is built once, because each run of the tests prepares the same."""

    def __init__(self, state: EngineState) -> None:
        self._state, self._hosts = state, state.hosts
        self._built: dict[str, str] = {}
        """The id of the image from each build, by the build's query."""
        self._asked_for: set[str] = set()
        """The names that have been looked up in the user's own engine."""

    async def holders_of(self, name: str) -> dict[str, str]:
        """Return the id of an image on each host that has it. The user's own images count, too."""
        holders = await self._find(name)
        is_missing = not holders or any(_is_imitation(name, identity) for identity in holders.values())
        if is_missing and name not in self._asked_for and len(self._asked_for) < REMEMBERED_MAX:
            try:
                await asyncio.to_thread(self._state.settings.take_image, name, self._state.home)
            except Unsupported as error:
                raise self._state.refusal(f"use the image {name}", str(error)) from None
            self._asked_for.add(name)
            holders = await self._find(name)
        return holders

    async def _find(self, name: str) -> dict[str, str]:
        ids = {
            host: shown.id
            for host, shown in (await self._hosts.get_from_all(api.images.inspect(name))).items()
        }
        # Each host has a built-in image for some names. An original on another host goes before it.
        originals = {host: one for host, one in ids.items() if one not in catalogue.built_in_image_records()}
        return originals or ids

    async def bring_to(self, host: str, name: str) -> None:
        """Copy an image to a host from another host, if necessary. Raises Failed."""
        holders = await self.holders_of(name)
        if not holders or host in holders:
            return
        saved = await self._hosts.send(next(iter(holders)), request_for(api.images.save(name)))
        if isinstance(saved, StreamingResponse):
            loading = replace(request_for(api.images.load()), pieces=saved.pieces)
            await _wait_for_end(await self._hosts.send(host, loading))
        if host not in await self._find(name):
            raise Failed(f"the image {name} cannot be copied to the emulated host {host}")

    @route("GET", "/images/json")
    async def list_images(self, request: Request) -> Answer:
        """List the images of all hosts."""
        lists = await self._hosts.list_on_all(request)
        return json_response([*{image["Id"]: image for listed in lists for image in listed}.values()])

    @route("GET", "/images/get")
    async def save_images(self, request: Request) -> Answer:
        """Do what `docker save` does."""
        for name in request.query_values("names"):
            await self.bring_to(self._state.home, name)
        return await self._hosts.send(self._state.home, request)

    @route("GET", "/images/{name}/json", "/images/{name}/history", "/images/{name}/get")
    async def read_image(self, request: Request, name: str) -> Answer:
        """Pass a request to a host that has the image."""
        return await self._hosts.send(next(iter(await self.holders_of(name)), self._state.home), request)

    @route("POST", "/images/{name}/tag")
    async def tag_image(self, request: Request, name: str) -> Answer:
        """Give an image a further name, on each host that has it."""
        hosts = await self.holders_of(name) or [self._state.home]
        return [await self._hosts.send(host, request) for host in hosts][0]  # noqa: RUF015 - all must get it

    @route("DELETE", "/images/{name}")
    async def remove_image(self, _request: Request, name: str) -> Answer:
        """Confirm the removal of an image, and keep it for the next run of the tests."""
        if not await self._find(name):
            raise NotFound(f"No such image: {name}")
        self._state.note("your tests remove images, which Shoal keeps for their next run")
        return json_response([{"Untagged": name}])

    @route("POST", "/images/load", streams=True)
    async def load_images(self, request: Request) -> Answer:
        """Do what `docker load` does."""
        return await self._hosts.send(self._state.home, request)

    @route("POST", "/images/create", streams=True)
    async def pull_image(self, request: Request) -> Answer:
        """Pull an image, unless a host has it: each run of the tests must meet the same image."""
        name, tag = request.query_value("fromImage"), request.query_value("tag")
        if name and tag:
            name += f"@{tag}" if ":" in tag else f":{tag}"
        if name and await self.holders_of(name):
            return _progress({"status": f"Status: Image is up to date for {name}"})
        return await self._hosts.send(self._state.home, request)

    @route("POST", "/build", streams=True)
    async def build_image(self, request: Request) -> Answer:
        """Build an image, unless Shoal has built it for a service, or in an earlier run of the tests."""
        tags, query = request.query_values("t"), urlencode(sorted(request.pairs))
        service = self._service_built_by(request)
        source = self._built.get(query, "")
        if not source and service and self._has_arguments_of(request, service):
            source = image_of(self._state.settings.project.model, service)
        if source and (holders := await self._find(source)):
            await self._read_context(request, service)  # the client reads the answer only afterwards
            for host, identity in holders.items():
                for reference in map(parse_image_reference, tags):
                    repository, _, tag = str(reference).rpartition(":")
                    await self._hosts.send(host, request_for(api.images.tag(identity, repository, tag)))
            identity = next(iter(holders.values()))
            if request.query_bool("q"):
                return _progress({"stream": f"{identity}\n"})
            return _progress({"aux": {"ID": identity}}, {"stream": f"Successfully built {identity[7:19]}\n"})
        if service:
            what = (
                f"your tests build {service} with other arguments than its Compose file, which Shoal follows"
            )
            self._state.settings.record_gap(
                Gap("dropped", what, "write them into that file, under build.args")
            )
        host = self._state.settings.project.node_of(service) if service else self._state.home
        await self._bring_built_images(host)
        answer = await self._hosts.send(host, request)
        if not isinstance(answer, StreamingResponse):
            return answer
        return replace(answer, pieces=self._remembering(answer.pieces, query if tags else ""))

    async def _read_context(self, request: Request, service: str) -> None:
        """Receive the files of a build that is left out. If the tests have changed one, start again."""
        declarations = self._state.settings.declarations
        is_checked = bool(service) and declarations.may_lack_prepared_files
        with tempfile.TemporaryFile() as context:
            async for chunk in request.iter_body_chunks():
                if is_checked:
                    context.write(chunk)
            if is_checked and (name := await asyncio.to_thread(_newer_file, context, self._state.run.began)):
                declarations.start_with_prepared_files(f"the tests write {name} before they build {service}")

    async def _bring_built_images(self, host: str) -> None:
        """Give a host the images of the project, because a Dockerfile may start from them."""
        project = self._state.settings.project
        for service, definition in project.services_in_dependency_order.items():
            if "build" in definition:
                await self.bring_to(host, image_of(project.model, service))

    async def _remembering(self, pieces: AsyncGenerator[bytes], query: str) -> AsyncGenerator[bytes]:
        identity, rest = "", b""
        async for piece in pieces:
            *lines, rest = (rest + piece).split(b"\n")
            for message in map(json.loads, filter(bytes.strip, lines)):
                identity = "" if "error" in message else message.get("aux", {}).get("ID", identity)
            yield piece
        if query and identity and len(self._built) < REMEMBERED_MAX:
            self._built[query] = identity

    def _service_built_by(self, request: Request) -> str:
        """Return the service of the project whose image a build is to make; "" if there is none."""
        project, tags = (
            self._state.settings.project,
            {tag.removesuffix(":latest") for tag in request.query_values("t")},
        )
        is_compose = any(label.startswith("com.docker.compose.") for label in _json_query(request, "labels"))
        # The longest name comes first, because the image of my-web also ends with -web.
        for name in sorted(project.services_in_dependency_order, key=len, reverse=True):
            service = project.services_in_dependency_order[name]
            has_usual_name = (
                is_compose and "image" not in service and any(tag.endswith(f"-{name}") for tag in tags)
            )
            if "build" in service and (
                has_usual_name or image_of(project.model, name).removesuffix(":latest") in tags
            ):
                return name
        return ""

    def _has_arguments_of(self, request: Request, service: str) -> bool:
        build = self._state.settings.project.model["services"][service]["build"]
        written = {name: value and value.replace("$$", "$") for name, value in build.get("args", {}).items()}
        given = _json_query(request, "buildargs")
        differing = [
            name
            for name, value in given.items()
            if value != written.get(name) and not name.lower().endswith("_proxy")
        ]
        return not differing and request.query_value("target") == build.get("target", "")


def _is_imitation(name: str, identity: str) -> bool:
    """Return whether the image with an id is a built-in one under a name that does not ask for it."""
    if identity not in catalogue.built_in_image_records() or name.removeprefix("sha256:") in identity:
        return False
    return stand_in_for(WantedImage(name)) is not None


def _newer_file(context: IO[bytes], since: float) -> str:
    """Name a file in the context of a build that has changed since a time (Unix seconds); "" if none has."""
    context.seek(0)
    with suppress(tarfile.TarError), tarfile.open(fileobj=context) as archive:
        for member in archive:
            # Clients give the Dockerfile and its list of ignored files the time of the build.
            if member.isfile() and member.mtime >= int(since) and ".docker" not in member.name:
                return member.name
    return ""


def _json_query(request: Request, name: str) -> dict[str, str]:
    return json.loads(request.query_value(name) or "null") or {}


def _progress(*messages: object) -> Answer:
    async def pieces() -> AsyncGenerator[bytes]:
        for message in messages:
            yield json_bytes(message)

    return StreamingResponse(pieces(), {"Content-Type": JSON_TYPE})


async def _wait_for_end(answer: Answer) -> None:
    if isinstance(answer, StreamingResponse):
        async for _ in answer.pieces:
            pass
        answer.close()

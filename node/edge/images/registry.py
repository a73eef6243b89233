"""A client for one repository of a registry (opencontainers/distribution-spec).

    request --> 401 with a challenge --> a password, or a bearer token from the auth server --> retry

Token authentication: distribution/distribution, docs/content/spec/auth (token.md, oauth.md).
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import re
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from typing import Any

import aiohttp
import msgspec
from yarl import URL

from ...errors import Failed, NodeError, NotFound, Unauthorized, Unavailable
from ...images.content import Credentials, RateLimited
from ...model.image import digest_of, read_description
from ...model.reference import Reference
from ...model.visible import visible
from .manifests import ACCEPTED, Descriptor, Manifest, read_manifest
from .web import BROKEN, proxy_for, reason_of

ANSWER_BYTES_MAX = 4 << 20
ANSWER_S = 120.0
"""The size limit and the timeout apply to all responses except layers."""
PAGES_MAX = 100
MESSAGE_CHARACTERS_MAX = 500


class _Error(msgspec.Struct):
    code: str = ""
    message: str = ""


class _Answer(msgspec.Struct):
    """The fields of all small JSON responses: errors, tokens and tag lists."""

    errors: list[_Error] = []
    details: str = ""
    token: str = ""
    access_token: str = ""
    tags: list[str] | None = None


class RegistryClient:
    """Implements Registry (node/images/content.py). Its methods raise NodeError and those in web.BROKEN."""

    def __init__(self, session: aiohttp.ClientSession, name: Reference, credentials: Credentials) -> None:
        self.name = name
        self.actions = "pull"
        """The actions in the scope of requested tokens."""
        self._session = session
        self._credentials = credentials
        self._base = URL()
        self._authorization: dict[str, str] = {}

    async def connect(self, addresses: Sequence[str]) -> None:
        """Use the first of these addresses that answers. Raises Unavailable."""
        for address in addresses:
            try:
                self._base = URL(address) / "v2/"
                async with self._session.get(self._base, proxy=proxy_for(self._base)):
                    return
            except (*BROKEN, ValueError) as error:
                reason = f"the registry {address.partition('//')[2]} is out of reach: {reason_of(error)}"
        raise Unavailable(reason)

    @contextlib.asynccontextmanager
    async def request(
        self,
        method: str,
        path: str | URL,
        headers: Mapping[str, str] | None = None,
        body: Callable[[], Any] = lambda: None,
        also: Sequence[int] = (),
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send a request, authenticating after a 401. ``also`` are statuses that the caller handles."""
        url = self._base.join(path) if isinstance(path, URL) else self._base / self.name.path / path
        for is_last in (False, True):
            own = self._authorization if url.origin() == self._base.origin() else {}
            async with self._session.request(
                method, url, headers={**own, **(headers or {})}, data=body(), proxy=proxy_for(url)
            ) as response:
                if response.ok or response.status in also:
                    yield response
                    return
                # Only the registry itself may say where the password goes, not a redirect's target.
                if response.status != 401 or is_last or response.url.origin() != self._base.origin():
                    raise await self._refusal(response)
                await self._authorize(response.headers.get("WWW-Authenticate", ""))

    async def _authorize(self, challenge: str) -> None:
        given = self._credentials
        secret = base64.b64encode(f"{given.username}:{given.password}".encode()).decode()
        password = {"Authorization": f"Basic {secret}"} if given.username and given.password else {}
        if not challenge.lower().startswith("bearer"):
            self._authorization = password
            return
        token = given.registry_token or await self._token(
            dict(re.findall(r'\b(\w+)="([^"]*)"', challenge)), password
        )
        self._authorization = {"Authorization": f"Bearer {token}"}

    async def _token(self, challenge: Mapping[str, str], password: Mapping[str, str]) -> str:
        realm = URL(challenge.get("realm", ""))
        if realm.scheme not in ("https", self._base.scheme):
            raise Failed(f"{self.name.registry} asks for a login without HTTPS, which is refused")
        fields = {"service": challenge.get("service", ""), "client_id": "shoal"}
        if self.name.path:
            fields["scope"] = f"repository:{self.name.path}:{self.actions}"
        if refresh := self._credentials.identity_token:
            fields |= {"grant_type": "refresh_token", "refresh_token": refresh}
            asking = self._session.post(realm, data=fields, proxy=proxy_for(realm), allow_redirects=False)
        else:
            asking = self._session.get(realm, params=fields, headers=password, proxy=proxy_for(realm))
        async with asking as response:
            if not response.ok:
                raise await self._refusal(response)
            answer = _decoded(await self._body(response))
            return answer.token or answer.access_token

    async def _body(self, response: aiohttp.ClientResponse) -> bytes:
        data = bytearray()
        async with asyncio.timeout(ANSWER_S):
            async for piece in response.content.iter_any():
                data += piece
                if len(data) > ANSWER_BYTES_MAX:
                    raise Failed(f"{self.name.registry} answers with more than {ANSWER_BYTES_MAX} bytes")
        if response.ok and data.lstrip().startswith(b"<"):
            raise Failed(
                f"{self.name.registry} answers with a web page: it is no registry, or your network wants "
                "a login in the browser first"
            )
        return bytes(data)

    async def _refusal(self, response: aiohttp.ClientResponse) -> NodeError:
        """Return the error for a failed response, with the registry's own message."""
        name, answer = self.name, _decoded(await self._body(response))
        detail = "; ".join(f"{one.code.lower().replace('_', ' ')}: {one.message}" for one in answer.errors)
        detail = detail or answer.details or f"{name.registry} answers {response.status} {response.reason}"
        detail = visible(detail[:MESSAGE_CHARACTERS_MAX])
        if response.status in (401, 403):
            if not name.path or self.actions != "pull":
                return Unauthorized(detail)
            return NotFound(
                f"pull access denied for {name.repository}, repository does not exist or may require "
                f"'docker login': {detail}"
            )
        if response.status == 404 and "/manifests/" in response.url.path:
            return NotFound(f"manifest for {name} not found: {detail}")
        wait_s = response.headers.get("Retry-After", "")
        kind = RateLimited if response.status == 429 else Failed
        return kind(f"{detail} (try again in {wait_s[:9]} s)" if wait_s.isdecimal() else detail)

    async def manifest(self, version: str) -> tuple[Descriptor, Manifest]:
        """Fetch a manifest by tag or digest."""
        async with self.request("GET", f"manifests/{version}", {"Accept": ", ".join(ACCEPTED)}) as response:
            data = await self._body(response)
        if ":" in version and digest_of(data) != version:
            raise Failed(f"manifest verification failed for digest {version}")
        return Descriptor(digest_of(data), len(data), response.content_type), read_manifest(
            data, self.name.registry
        )

    async def document(self, manifest: Manifest) -> bytes:
        """Fetch the configuration of an image."""
        if manifest.config is None:
            raise Failed(f"{self.name} is no image: its manifest names no configuration")
        async with self.request("GET", f"blobs/{manifest.config.digest}") as response:
            data = await self._body(response)
        if digest_of(data) != manifest.config.digest:
            raise Failed(f"image config verification failed for digest {manifest.config.digest}")
        return data

    async def log_in(self) -> None:
        async with self.request("GET", self._base) as response:
            await self._body(response)

    async def tags(self) -> Sequence[str]:
        tags: list[str] = []
        page: str | URL = "tags/list"
        for _ in range(PAGES_MAX):
            async with self.request("GET", page) as response:
                tags += _decoded(await self._body(response)).tags or ()
            if "next" not in response.links:
                return tags
            page = URL(response.links["next"]["url"])
        raise Failed(f"{self.name.repository} has too many tags: name one")

    async def describe(self) -> dict[str, Any]:
        descriptor, manifest = await self.manifest(self.name.version)
        platforms = [one.platform for one in manifest.manifests if one.platform]
        if not manifest.manifests:
            platforms = [read_description(await self.document(manifest)).platform]
        return {"Descriptor": descriptor, "Platforms": platforms}


def _decoded(data: bytes) -> _Answer:
    try:
        return msgspec.json.decode(data, type=_Answer)
    except (msgspec.DecodeError, UnicodeError, RecursionError):
        return _Answer()

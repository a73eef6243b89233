"""A client for one repository of a registry (opencontainers/distribution-spec).

    request --> 401 with a challenge --> a password, or a bearer token from the auth server --> retry

Token authentication: distribution/distribution, docs/content/spec/auth (token.md, oauth.md).
"""

import base64
import contextlib
import re
from collections.abc import AsyncIterable, AsyncIterator, Callable, Mapping, Sequence
from functools import partial
from typing import Any

import aiohttp
import msgspec
from yarl import URL

from shoal.system.machine import timeouts

from ...errors import Failed, NodeError, NotFound, Unauthorized
from ...images.content import Notify, RegistryCredentials, RegistryUnreachable, TemporaryRegistryFailure
from ...model import go_json
from ...model.image import digest_of, parse_image_document
from ...model.reference import ImageReference
from ...model.visible import escape_control_characters
from . import retries
from .manifests import ACCEPTED, Descriptor, Manifest, read_manifest
from .proxies import proxy_for
from .store import ManifestAndConfigCache, RawManifestOrConfig
from .web import BROKEN, describe_connection_error

ANSWER_BYTES_MAX = 4 << 20
ANSWER_S = 120.0
"""The size limit and the timeout apply to all responses except layers."""
PAGES_MAX = 100
MESSAGE_CHARACTERS_MAX = 500
_ACCEPT = {"Accept": ", ".join(ACCEPTED)}
_CHALLENGE_PART = re.compile(r"""([^\s,="]+)(?:\s*=\s*(?:"((?:\\.|[^"\\])*)"|([^\s,]*)))?""")

Body = Callable[[], bytes | AsyncIterable[bytes] | None]
"""Returns a request's body, anew for each attempt."""


class _RegistryErrorEntry(msgspec.Struct):
    code: str = ""
    message: str = ""


class _JsonResponse(msgspec.Struct):
    """A registry's JSON response that contains errors, an authentication token, or a list of tags."""

    errors: list[_RegistryErrorEntry] = []
    details: str = ""
    token: str = ""
    access_token: str = ""
    tags: list[str] | None = None


class RegistryClient:
    """An HTTP client for one repository of an image registry.

    It implements RegistryClientProtocol (node/images/content.py). Its methods raise NodeError,
    aiohttp.ClientError and TimeoutError.
    """

    def __init__(
        self,
        session: aiohttp.ClientSession,
        name: ImageReference,
        credentials: RegistryCredentials,
        documents: ManifestAndConfigCache,
    ) -> None:
        self.name = name
        self.actions = "pull"
        """The actions in the scope of requested tokens."""
        self.notify: Notify = retries.discard_progress_message
        """Receives the messages about waits and retries that do not belong to a particular layer."""
        self._session = session
        self._credentials = credentials
        self._documents = documents
        self._base = URL()
        self._authorization: dict[str, str] = {}

    async def select_base_url(self, addresses: Sequence[str]) -> None:
        """Try the registry's possible base URLs in order, and use the first that answers from now on.

        Raises RegistryUnreachable if none answers.
        """
        reasons = {}
        for address in addresses:
            try:
                self._base = URL(address) / "v2/"
                async with (
                    timeouts.timeout(retries.STALL_S),
                    self._session.get(self._base, proxy=proxy_for(self._base)),
                ):
                    return
            except (*BROKEN, ValueError) as error:
                if address == addresses[-1] or not isinstance(error, aiohttp.ClientConnectorSSLError):
                    reasons[describe_connection_error(error)] = address.partition(":")[0].upper()
        told = [f"with {scheme}, {text}" if len(reasons) > 1 else text for text, scheme in reasons.items()]
        raise RegistryUnreachable(
            f"the registry {addresses[0].partition('//')[2]} is out of reach: {'; '.join(told)}"
        )

    @contextlib.asynccontextmanager
    async def request(
        self,
        method: str,
        path: str | URL,
        headers: Mapping[str, str] | None = None,
        body: Body = lambda: None,
        also: Sequence[int] = (),
        layer_notify: Notify | None = None,
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send an HTTP request to the registry, and yield the response. After a 401, log in and retry.

        An error status raises NodeError, unless it is listed in ``also``. Layer transfers pass
        ``layer_notify``, a callback for messages about waiting, which also selects a longer timeout.
        """
        url = self._base.join(path) if isinstance(path, URL) else self._base / self.name.path / path
        limit_s = retries.FIRST_BYTE_S if layer_notify else ANSWER_S
        for is_last in (False, True):
            sent = {**(self._authorization if url.origin() == self._base.origin() else {}), **(headers or {})}
            async with retries.response_timeout(limit_s, layer_notify or self.notify) as restart:
                content = body()
                data = (
                    _restart_timeout_per_chunk(content, restart)
                    if isinstance(content, AsyncIterable)
                    else content
                )
                response = await self._session.request(
                    method, url, headers=sent, data=data, proxy=proxy_for(url)
                )
            async with response:
                if response.ok or response.status in also:
                    yield response
                    return
                # Only the registry itself may say where the password goes, not a redirect's target.
                is_own = response.url.origin() == self._base.origin()
                if response.status != 401 or is_last or not is_own:
                    is_storage = bool(response.history) and "/blobs/" in url.path
                    raise await self._response_error(response, is_redirected=is_storage or not is_own)
                await self._answer_auth_challenge(", ".join(response.headers.getall("WWW-Authenticate", ())))

    async def _answer_auth_challenge(self, challenges: str) -> None:
        credentials = self._credentials
        secret = base64.b64encode(f"{credentials.username}:{credentials.password}".encode()).decode()
        password = (
            {"Authorization": f"Basic {secret}"} if credentials.username and credentials.password else {}
        )
        if (bearer := _parse_challenges(challenges).get("bearer")) is None:
            self._authorization = password
            return
        token = credentials.registry_token or await self._fetch_token(bearer, password)
        self._authorization = {"Authorization": f"Bearer {token}"}

    async def _fetch_token(self, challenge: Mapping[str, str], password: Mapping[str, str]) -> str:
        realm = URL(challenge.get("realm", ""))
        if realm.scheme not in ("https", self._base.scheme):
            raise Failed(f"{self.name.registry} asks for a login without HTTPS, which is refused")
        fields = {"service": challenge.get("service", ""), "client_id": "shoal"}
        scopes = self._token_scopes(challenge.get("scope", ""))
        if refresh := self._credentials.identity_token:
            fields |= {"grant_type": "refresh_token", "refresh_token": refresh}
            fields |= {"scope": " ".join(scopes)} if scopes else {}
            asking = self._session.post(realm, data=fields, proxy=proxy_for(realm), allow_redirects=False)
        else:
            query = [*fields.items(), *(("scope", scope) for scope in scopes)]
            asking = self._session.get(realm, params=query, headers=password, proxy=proxy_for(realm))
        async with retries.response_timeout(ANSWER_S, self.notify):
            response = await asking
        async with response:
            if not response.ok:
                raise await self._response_error(response)
            answer = _decode_response(await self._read_body(response))
            return answer.token or answer.access_token

    def _token_scopes(self, challenged: str) -> list[str]:
        """Return the scopes to ask for: those of the registry's challenge, or else that of the repository."""
        own = f"repository:{self.name.path}:{self.actions}"
        # A push begins with requests that only read. Its token must also serve the uploads beside them.
        scopes = [
            own if scope == f"repository:{self.name.path}:pull" else scope for scope in challenged.split()
        ]
        return scopes or ([own] if self.name.path else [])

    async def _read_body(self, response: aiohttp.ClientResponse) -> bytes:
        data = bytearray()
        async with retries.response_timeout(ANSWER_S, self.notify):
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

    async def _response_error(
        self, response: aiohttp.ClientResponse, *, is_redirected: bool = False
    ) -> NodeError:
        """Return the error for a failed response, with the server's own message."""
        name, answer = self.name, _decode_response(await self._read_body(response))
        detail = "; ".join(
            f"{error.code.lower().replace('_', ' ')}: {error.message}" for error in answer.errors
        )
        detail, status = detail or answer.details, f"answers {response.status} {response.reason}"
        if is_redirected:
            status = f"redirects to {response.url.host_port_subcomponent}, which {status}"
            detail = f"{name.registry} {status}: {detail}".removesuffix(": ")
        detail = escape_control_characters((detail or f"{name.registry} {status}")[:MESSAGE_CHARACTERS_MAX])
        if response.status in (401, 403) and not is_redirected:
            if not name.path or self.actions != "pull":
                return Unauthorized(detail)
            return NotFound(
                f"pull access denied for {name.repository_name}, repository does not exist or may require "
                f"'docker login': {detail}"
            )
        if response.status == 404 and "/manifests/" in response.url.path:
            return NotFound(f"manifest for {name} not found: {detail}")
        if response.status in retries.TEMPORARY or response.status >= 500:
            return TemporaryRegistryFailure(detail, retries.retry_after_s(response))
        return Failed(detail)

    async def _http_get(
        self, path: str | URL, headers: Mapping[str, str] | None = None
    ) -> tuple[aiohttp.ClientResponse, bytes]:
        async with self.request("GET", path, headers) as response:
            return response, await self._read_body(response)

    async def _fetch_manifest_digest(self, version: str) -> str:
        """Ask the registry for the digest of a manifest, with a HEAD request.

        Returns "" if the request fails or gives no digest. The caller then falls back to GET.
        """
        try:
            async with self.request("HEAD", f"manifests/{version}", _ACCEPT) as response:
                return version if ":" in version else response.headers.get("Docker-Content-Digest", "")
        except TemporaryRegistryFailure as error:
            if 0 < (error.retry_after_s or 0) <= retries.PAUSES_S_MAX:
                raise
        except Failed, NotFound, aiohttp.ClientResponseError, aiohttp.ServerDisconnectedError:
            pass  # a response to HEAD has no message, and some servers know only GET
        return ""

    async def fetch_manifest(self, version: str) -> tuple[Descriptor, Manifest]:
        """Fetch an image manifest from the registry, by tag or digest.

        If the manifest is in the local cache, only a HEAD request is sent, to check its digest.
        """

        async def fetch_once() -> tuple[Descriptor, Manifest]:
            document = stored = self._documents.get(await self._fetch_manifest_digest(version))
            if document is None:
                response, data = await self._http_get(f"manifests/{version}", _ACCEPT)
                document = RawManifestOrConfig(data, response.content_type)
            if ":" in version and digest_of(document.data) != version:
                raise Failed(f"manifest verification failed for digest {version}")
            manifest = read_manifest(document.data, self.name.registry)
            if stored is None:
                self._documents.put(document)
            return Descriptor(digest_of(document.data), len(document.data), document.media_type), manifest

        return await retries.call_with_retries(fetch_once, self.notify)

    async def fetch_image_config(self, manifest: Manifest) -> bytes:
        """Fetch the configuration of an image."""
        if (config := manifest.config) is None:
            raise Failed(f"{self.name} is no image: its manifest names no configuration")
        if stored := self._documents.get(config.digest):
            return stored.data
        _, data = await retries.call_with_retries(
            partial(self._http_get, f"blobs/{config.digest}"), self.notify
        )
        if digest_of(data) != config.digest:
            raise Failed(f"image config verification failed for digest {config.digest}")
        self._documents.put(RawManifestOrConfig(data, config.media_type))
        return data

    async def log_in(self) -> None:
        await retries.call_with_retries(partial(self._http_get, self._base), self.notify)

    async def list_tags(self) -> Sequence[str]:
        tags: list[str] = []
        page: str | URL = "tags/list"
        for _ in range(PAGES_MAX):
            response, data = await retries.call_with_retries(partial(self._http_get, page), self.notify)
            tags += _decode_response(data).tags or ()
            if "next" not in response.links:
                return tags
            page = URL(response.links["next"]["url"])
        raise Failed(f"{self.name.repository_name} has too many tags: name one")

    async def fetch_distribution_info(self) -> dict[str, Any]:
        descriptor, manifest = await self.fetch_manifest(self.name.digest_or_tag)
        platforms = [entry.platform for entry in manifest.manifests if entry.platform]
        if not manifest.manifests:
            platforms = [parse_image_document(await self.fetch_image_config(manifest)).platform]
        return {"Descriptor": descriptor, "Platforms": platforms}


async def _restart_timeout_per_chunk(
    pieces: AsyncIterable[bytes], restart: Callable[[], None]
) -> AsyncIterator[bytes]:
    async for piece in pieces:
        restart()
        yield piece


def _parse_challenges(header: str) -> dict[str, dict[str, str]]:
    """Parse WWW-Authenticate into the parameters of each scheme (RFC 9110, section 11.6.1).

    >>> _parse_challenges('Basic realm="a, b", Bearer Realm="c",service=d')
    {'basic': {'realm': 'a, b'}, 'bearer': {'realm': 'c', 'service': 'd'}}
    """
    schemes: dict[str, dict[str, str]] = {}
    parameters: dict[str, str] = {}
    for part in _CHALLENGE_PART.finditer(header):
        name, quoted, bare = part.groups()
        if quoted is None and bare is None:
            schemes.setdefault(name.lower(), parameters := {})
        else:
            parameters[name.lower()] = bare if quoted is None else re.sub(r"\\(.)", r"\1", quoted)
    return schemes


def _decode_response(data: bytes) -> _JsonResponse:
    try:
        return go_json.decode(data, _JsonResponse)
    except msgspec.DecodeError:
        return _JsonResponse()

"""Finds plugins by name, activates them, and calls them with JSON over HTTP.

    name --find--> address --Plugin.Activate--> what it implements --call--> validated response

Every response is validated. Error messages are the engine's (moby: pkg/plugins/client.go, plugins.go;
daemon/pkg/plugin/store.go). Each row below shows a kind of failure and its error message:

    no such plugin            plugin "x" not found
    cannot be activated       legacy plugin: ...
    unreachable for 30 s      Post "http://plugin.moby.localhost/METHOD": dial unix ...
    status other than 200     METHOD: <its Err, or its body>
    Err (Error for IPAM)      remote: <text>
"""

import re
from collections.abc import Mapping
from typing import Any
from weakref import WeakValueDictionary

import msgspec

from shoal.system.decoding import prepared

from ..errors import Failed, NotFound
from ..interfaces import ANSWER_BYTES_MAX, Clock, PluginResponse, Plugins, PluginUnavailable
from ..model.compensation import Call

NETWORK_DRIVER = "NetworkDriver"
IPAM_DRIVER = "IpamDriver"
TIMEOUT_S = 30.0
"""Total time for a call to an unreachable plugin, which is retried after 1, 2, 4 and 8 seconds."""
UNDO_TIMEOUT_S = 3.0
"""Timeout of a compensating call. It gets one attempt, and another in a later round if that fails."""
ERROR_CHARACTERS_MAX = 1000
"""A plugin's own error text is truncated to this length."""
UNIX_HOST = "plugin.moby.localhost"
"""How the engine shows the address of a unix socket in its errors."""
_NAME = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9_.-]{0,127}")
"""A valid plugin name. It excludes path traversal out of the plugin directories."""

DECODE_ERRORS = (msgspec.MsgspecError, UnicodeDecodeError, RecursionError)
"""The exceptions that decoding untrusted JSON may raise."""


class Response(msgspec.Struct, frozen=True):
    """A plugin response with no fields of interest apart from the error."""


class PluginActivateResponse(msgspec.Struct, frozen=True):
    """The response to Plugin.Activate."""

    Implements: tuple[str, ...] | None = None


class _ErrorResponse(msgspec.Struct, frozen=True):
    Err: str | None = None
    Error: str | None = None


class PluginRefused(Failed):
    """The plugin responded with an error."""


class PluginMethodMissing(Failed):
    """The plugin has no such method (404)."""


class PluginOutcomeUnknown(Failed):
    """The plugin sent no response, or an invalid one, so it may or may not have carried out the request."""


class Plugin:
    """The HTTP client for one Docker plugin.

    Any request may raise Failed. In addition, ``activate`` raises NotFound if the plugin does not exist.
    """

    def __init__(self, name: str, plugins: Plugins, clock: Clock, timeout_s: float) -> None:
        self.name = name
        self.manifest: PluginActivateResponse | None = None
        self._plugins = plugins
        self._clock = clock
        self._timeout_s = timeout_s
        self._address = ""

    async def activate(self, kind: str) -> None:
        """Activate the plugin, and check that it implements ``kind``: "NetworkDriver" or "IpamDriver"."""
        if self.manifest is None:
            if not self.exists:
                raise NotFound(f'plugin "{self.name}" not found')
            try:
                self.manifest = await self.call_with_retries("Plugin.Activate", None, PluginActivateResponse)
            except Failed as error:
                raise Failed(f"legacy plugin: {error}") from None
        if kind not in (self.manifest.Implements or ()):
            raise Failed(
                "legacy plugin: Plugin does not implement the requested driver: "
                f'plugin="{self.name}", requested implementation="{kind}"'
            )

    @property
    def exists(self) -> bool:
        """Whether a Docker plugin with this name has been found.

        Each access looks up the plugin's address again. If the lookup fails, the last known address is kept.
        """
        if _NAME.fullmatch(self.name):
            self._address = self._plugins.find_plugin_address(self.name) or self._address
        return bool(self._address)

    async def call_with_retries[Answer: msgspec.Struct](
        self, method: str, body: Mapping[str, Any] | None, answer: type[Answer]
    ) -> Answer:
        """Call a method and decode its response, retrying with backoff while the plugin is unreachable.

        Raises PluginRefused, PluginMethodMissing, PluginOutcomeUnknown.
        """
        began, pause = self._clock.now(), 1.0
        while True:
            try:
                spent = self._clock.now() - began
                response = await self._post_request(
                    method, body, max(self._timeout_s - spent, UNDO_TIMEOUT_S)
                )
                break
            except PluginUnavailable as away:
                if self._clock.now() - began + pause >= self._timeout_s:
                    raise PluginOutcomeUnknown(
                        f'Post "http://{self._hostname_for_error_messages}/{method}": {away}'
                    ) from None
            await self._clock.sleep(pause)
            pause *= 2
        return _decode_response(method, response, answer)

    @property
    def _hostname_for_error_messages(self) -> str:
        scheme, _, location = self._address.partition("://")
        return location if scheme == "tcp" else UNIX_HOST

    async def call_without_retry(self, call: Call) -> None:
        """Send one request to the plugin, without retries.

        Raises PluginUnavailable, PluginRefused, PluginMethodMissing, PluginOutcomeUnknown.
        """
        _decode_response(
            call.method, await self._post_request(call.method, call.body, UNDO_TIMEOUT_S), Response
        )

    async def _post_request(
        self, method: str, body: Mapping[str, Any] | None, attempt_s: float
    ) -> PluginResponse:
        if not self.exists:
            raise PluginUnavailable(f'plugin "{self.name}" not found')
        content = b"" if body is None else msgspec.json.encode(body)
        return await self._plugins.post(self._address, method, content, attempt_s)


class PluginTable:
    """Plugins by name. One plugin may be both a network driver and an IPAM driver.

    The table holds weak references, so that names which no driver uses any more take no memory.
    """

    def __init__(self, plugins: Plugins, clock: Clock, timeout_s: float = TIMEOUT_S) -> None:
        self._plugins = plugins
        self._clock = clock
        self._timeout_s = timeout_s
        self._known: WeakValueDictionary[str, Plugin] = WeakValueDictionary()

    def __getitem__(self, name: str) -> Plugin:
        plugin = self._known.get(name)
        if plugin is None:
            plugin = self._known[name] = Plugin(name, self._plugins, self._clock, self._timeout_s)
        return plugin

    def __contains__(self, name: str) -> bool:
        return name in self._known


def _decode_response[Answer: msgspec.Struct](
    method: str, response: PluginResponse, answer: type[Answer]
) -> Answer:
    """Decode a plugin's response into the type ``answer``. Raises Failed for an error or an invalid body."""
    if len(response.body) > ANSWER_BYTES_MAX:
        raise PluginOutcomeUnknown(f"{method}: the plugin's answer is longer than {ANSWER_BYTES_MAX} bytes")
    problem = _ErrorResponse()
    decode_error: Exception | None = None
    try:
        problem = msgspec.json.decode(response.body, type=prepared(_ErrorResponse))
    except DECODE_ERRORS as error:
        decode_error = error
    if response.status != 200:
        message = problem.Err or response.body.decode(errors="replace")
        kind = PluginMethodMissing if response.status == 404 else PluginOutcomeUnknown
        raise kind(f"{method}: {message[:ERROR_CHARACTERS_MAX]}")
    if error_text := problem.Error if method.startswith(IPAM_DRIVER) else problem.Err:
        raise PluginRefused(f"remote: {error_text[:ERROR_CHARACTERS_MAX]}")
    if not response.body.strip():
        raise PluginOutcomeUnknown("EOF")  # what Go's JSON decoder reports for an empty body
    try:
        if decode_error is None:
            return msgspec.json.decode(response.body, type=prepared(answer))
    except DECODE_ERRORS as error:
        decode_error = error
    raise PluginOutcomeUnknown(f"{method}: the plugin's answer is invalid: {decode_error}")

"""Finds Docker plugins on this machine and calls them over HTTP (moby: pkg/plugins).

Each row below shows the paths at which a plugin's file may be, and how that file gives the plugin's address:

DIRECTORY/NAME.sock, DIRECTORY/NAME/NAME.sock      the plugin listens there
DIRECTORY/NAME.spec, DIRECTORY/NAME/NAME.spec      one line: unix:///path or tcp://host:port
DIRECTORY/NAME.json, DIRECTORY/NAME/NAME.json      {"Name": ..., "Addr": the same}
"""

import json
import os
import stat
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import urlsplit

import aiohttp

from ...interfaces import ANSWER_BYTES_MAX, PluginResponse, PluginUnavailable
from ...text import decode_text

MEDIA_TYPE = "application/vnd.docker.plugins.v1.2+json"
SPEC_BYTES_MAX = 64 * 1024


class HttpPluginClient:
    """Finds plugins by their files, and calls them over HTTP."""

    def __init__(self, directories: Sequence[Path]) -> None:
        self._directories = directories

    def find_plugin_address(self, name: str) -> str:
        """Search the plugin directories for a Docker plugin, and return its address, or "" if not found.

        A socket file takes precedence over .spec and .json files, whichever directory it is in.
        """
        for suffix in (".sock", ".spec", ".json"):
            for directory in self._directories:
                for path in (directory / f"{name}{suffix}", directory / name / f"{name}{suffix}"):
                    if address := _read_plugin_address(path):
                        return address
        return ""

    async def post(self, address: str, method: str, body: bytes, timeout_s: float) -> PluginResponse:
        where = urlsplit(address)
        host = where.netloc if where.scheme == "tcp" else "plugin.moby.localhost"
        headers = {"Accept": MEDIA_TYPE, "Content-Type": MEDIA_TYPE}
        try:
            async with (
                _open_session(address) as session,
                session.post(
                    f"http://{host}/{method}",
                    data=body,
                    headers=headers,
                    timeout=aiohttp.ClientTimeout(total=timeout_s),
                    allow_redirects=False,
                ) as response,
            ):
                content = await response.content.read(ANSWER_BYTES_MAX + 1)
                while len(content) <= ANSWER_BYTES_MAX and not response.content.at_eof():
                    content += await response.content.read(ANSWER_BYTES_MAX + 1 - len(content))
        except TimeoutError:
            raise PluginUnavailable("context deadline exceeded") from None
        except aiohttp.ClientConnectorError as error:
            network, place = ("tcp", where.netloc) if where.scheme == "tcp" else ("unix", where.path)
            number = error.os_error.errno
            reason = os.strerror(number).lower() if number else str(error.os_error)
            raise PluginUnavailable(f"dial {network} {place}: connect: {reason}") from None
        except aiohttp.ServerDisconnectedError:
            raise PluginUnavailable("EOF") from None
        except (aiohttp.ClientError, OSError, ValueError) as error:
            raise PluginUnavailable(str(error) or "EOF") from None
        return PluginResponse(response.status, content)


def _open_session(address: str) -> aiohttp.ClientSession:
    """Open an HTTP session for a single request to a plugin.

    Sessions are not reused, because the plugin may restart at any time.
    """
    where = urlsplit(address)
    is_tcp = where.scheme == "tcp"
    connector = aiohttp.TCPConnector() if is_tcp else aiohttp.UnixConnector(where.path)
    # Responses are not decompressed: a small one could expand enormously.
    return aiohttp.ClientSession(connector=connector, trust_env=False, auto_decompress=False)


def _read_plugin_address(path: Path) -> str:
    """Return the address of a plugin from its file, or "" if the file has no usable address."""
    try:
        if path.suffix == ".sock":
            return f"unix://{path.resolve()}" if stat.S_ISSOCK(path.stat().st_mode) else ""
        if not path.is_file():
            return ""  # opening a FIFO could block forever
        with path.open("rb") as file:
            text = decode_text(file.read(SPEC_BYTES_MAX))
        address = (str(json.loads(text)["Addr"]) if path.suffix == ".json" else text).strip()
        where = urlsplit(address)
    except OSError, ValueError, KeyError, TypeError, RecursionError:
        return ""
    is_usable = (where.scheme == "unix" and where.path) or (where.scheme == "tcp" and where.netloc)
    return address if is_usable else ""

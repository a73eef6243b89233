"""Chooses the proxy for a URL as Go, and so Docker, does (golang.org/x/net/http/httpproxy)."""

import contextlib
import ipaddress
import os
import re

from yarl import URL

from ...model.reference import is_loopback

_WITH_PORT = re.compile(r"(\[.*\]|[^:]*):(\d*)")


class InvalidProxySetting(ValueError):
    """Raised if HTTP_PROXY or HTTPS_PROXY has an unusable value.

    The error message does not include the value, because it may contain a password.
    """


def proxy_for(url: URL) -> str | None:
    """Return the proxy for a URL according to HTTPS_PROXY, HTTP_PROXY and NO_PROXY.

    Raises InvalidProxySetting.
    """
    proxy = _environment_variable(name := f"{url.scheme.upper()}_PROXY")
    exceptions = (entry.strip().lower() for entry in _environment_variable("NO_PROXY").split(","))
    if (
        not proxy
        or is_loopback(url.host or "")
        or any(_matches_no_proxy_entry(entry, url) for entry in exceptions)
    ):
        return None
    proxy = proxy if "://" in proxy else f"http://{proxy}"
    with contextlib.suppress(ValueError):
        if URL(proxy).scheme in ("http", "https") and URL(proxy).host:
            return proxy
    raise InvalidProxySetting(f"{name} must be HOST:PORT, or a URL with http:// or https://")


def _environment_variable(name: str) -> str:
    return os.environ.get(name) or os.environ.get(name.lower(), "")


def _matches_no_proxy_entry(entry: str, url: URL) -> bool:
    """Return whether a URL matches one entry of the NO_PROXY environment variable.

    An entry can be "*", a subnet, or an IP address or domain with an optional port.
    """
    if entry == "*":
        return True
    if found := _WITH_PORT.fullmatch(entry):
        if found[2] not in ("", str(url.port)):
            return False
        entry = found[1].strip("[]")
    with contextlib.suppress(ValueError):
        return ipaddress.ip_address(url.host or "") in ipaddress.ip_network(entry, strict=False)
    # "example.com" covers that name and its subdomains; ".example.com" and "*.example.com" only the latter.
    domain = entry[1:] if entry.startswith("*.") else entry
    suffix = domain if domain.startswith(".") else f".{domain}"
    return bool(domain) and any(
        host == domain or host.endswith(suffix) for host in (url.host or "", url.raw_host or "")
    )

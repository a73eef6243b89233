"""Makes TLS work on the shim's blocking sockets, which have no real descriptor for OpenSSL to use.

OpenSSL reads and writes memory buffers (BIOs), as it does under asyncio, and the shim moves the bytes to and
from the socket. OpenSSL's random numbers come from the seed, because they affect the length of signatures.
"""

from __future__ import annotations

import _ssl
import ctypes
import ssl
from typing import Any

from ..link.simulation import DATA_BYTES_MAX
from ..process import randomness
from .sockets import Socket


class TlsSocket:
    """Replaces _ssl._SSLSocket."""

    def __init__(self, sock: Any, received: ssl.MemoryBIO, to_send: ssl.MemoryBIO, inner: Any) -> None:
        self._sock = sock
        self._received = received
        self._to_send = to_send
        self._inner = inner

    def __getattr__(self, name: str) -> Any:
        return getattr(self._inner, name)

    def _flush(self) -> None:
        if self._to_send.pending:
            Socket.sendall(self._sock, self._to_send.read())

    def _call_openssl(self, call: Any, *arguments: Any) -> Any:
        """Run an OpenSSL operation, retrying it with more bytes from the socket while it needs input."""
        while True:
            try:
                result = call(*arguments)
            except ssl.SSLWantReadError:
                self._flush()
                try:
                    data = Socket.recv(self._sock, DATA_BYTES_MAX)
                except BlockingIOError:
                    raise ssl.SSLWantReadError(2, "The operation did not complete (read)") from None
                if data:
                    self._received.write(data)
                else:
                    self._received.write_eof()
            except ssl.SSLError:
                self._flush()
                raise
            else:
                self._flush()
                return result

    def do_handshake(self) -> None:
        self._call_openssl(self._inner.do_handshake)

    def read(self, *arguments: Any) -> Any:
        return self._call_openssl(self._inner.read, *arguments)

    def write(self, data: Any) -> int:
        sent: int = self._call_openssl(self._inner.write, data)
        return sent

    def shutdown(self) -> Any:
        self._call_openssl(self._inner.shutdown)
        return self._sock


def _wrap_socket(
    context: Any,
    sock: Any,
    server_side: bool,
    server_hostname: str | None = None,
    *,
    owner: Any = None,
    session: Any = None,
) -> TlsSocket:
    received, to_send = ssl.MemoryBIO(), ssl.MemoryBIO()
    inner = context._wrap_bio(received, to_send, server_side, server_hostname, owner=owner, session=session)
    return TlsSocket(sock, received, to_send, inner)


def _fill_with_random_bytes(target: int, size: int) -> int:
    ctypes.memmove(target, randomness.random_bytes_for_c_library(size), size)
    return 1


_Bytes = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_int)
_callbacks = _Bytes(_fill_with_random_bytes), ctypes.CFUNCTYPE(ctypes.c_int)(lambda: 1)
_bytes, _status = (ctypes.cast(callback, ctypes.c_void_p) for callback in _callbacks)
_method = (ctypes.c_void_p * 6)(None, _bytes, None, None, _bytes, _status)
"""RAND_METHOD of openssl/rand.h: seed, bytes, cleanup, add, pseudorand, status."""


def _random_bytes(n: int, /) -> bytes:
    """Replace ssl.RAND_bytes: return bytes from the seeded rng."""
    if n < 0:
        raise ValueError("num must be positive")
    return randomness.random_bytes_for_c_library(n)


def install() -> None:
    """Patch SSLContext._wrap_socket, and OpenSSL's random number generator."""
    ssl.SSLContext._wrap_socket = _wrap_socket  # type: ignore[attr-defined]
    set_method = getattr(ctypes.CDLL(getattr(_ssl, "__file__", None)), "RAND_set_rand_method", None)
    if set_method is not None:
        set_method(_method)
    else:  # OpenSSL is linked statically
        ssl.RAND_bytes = _ssl.RAND_bytes = _random_bytes

"""Speaks TLS with half-close, which asyncio's own TLS lacks: it closes the connection at close_notify.

The docker command sends close_notify at the end of its input, and then reads the output (RFC 8446, 6.1).
"""

import asyncio
import contextlib
import ssl
from collections.abc import Callable
from typing import Any

RECORD_BYTES_MAX = 16_384
LINGER_S = 2.0
"""How long input is discarded after ``close``. Unread input would cause a reset, which can lose output."""


class TlsTransport(asyncio.Transport, asyncio.Protocol):
    """A TLS layer for asyncio that supports half-close. Its context decides whether it is the server.

    It acts as the asyncio protocol of a TCP connection. After the handshake, it calls ``accept()`` to create
    the application's protocol, and acts as that protocol's transport.
    """

    _tcp: asyncio.Transport
    _timer: asyncio.TimerHandle

    def __init__(self, context: ssl.SSLContext, accept: Callable[[], Any], handshake_s: float = 60.0) -> None:
        self._accept, self._handshake_s = accept, handshake_s
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._is_server = context.protocol != ssl.PROTOCOL_TLS_CLIENT
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=self._is_server)
        self.error: ssl.SSLError | None = None
        """Why TLS has failed."""
        self._protocol: Any = None
        self._got_eof = self._sent_eof = self._is_closing = False

    # -- as the protocol of the TCP connection ----------------------------------------------------

    def connection_made(self, transport: Any) -> None:
        """Start the timeout of the TLS handshake, and as a client the handshake itself."""
        self._tcp = transport
        self._timer = asyncio.get_running_loop().call_later(self._handshake_s, transport.close)
        if not self._is_server:
            self.data_received(b"")

    def data_received(self, data: bytes) -> None:
        """Continue the TLS handshake, or decrypt received bytes and pass them to the application.

        After a TLS error, such as a rejected certificate, send the client an alert and close the connection.
        """
        if self._is_closing or self._got_eof:
            return
        self._incoming.write(data)
        is_new, plain = False, bytearray()
        try:
            if self._protocol is None:
                self._tls.do_handshake()
                is_new = True
            while record := self._tls.read(RECORD_BYTES_MAX):
                plain += record
            self._got_eof = True
        except ssl.SSLZeroReturnError:  # close_notify, after our own
            self._got_eof = True
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLError as error:
            self.error = error
            self.close()
            return
        self.write(b"")
        if is_new:
            self._timer.cancel()
            self._protocol = self._accept()
            self._protocol.connection_made(self)
        if plain:
            self._protocol.data_received(bytes(plain))
        if self._got_eof and not self._protocol.eof_received():
            self.close()

    def eof_received(self) -> bool:
        """Handle the client's TCP FIN; return True to keep the connection open for sending.

        It stays open only if a TLS close_notify came first. A FIN without that means that the client is gone.
        """
        return self._got_eof and not self._is_closing

    def pause_writing(self) -> None:
        """Tell the application's protocol to pause writing, because the TCP send buffer is full."""
        if self._protocol is not None:
            self._protocol.pause_writing()

    def resume_writing(self) -> None:
        """Tell the application's protocol that it may write again."""
        if self._protocol is not None:
            self._protocol.resume_writing()

    def connection_lost(self, exc: Exception | None) -> None:
        """Tell the application's protocol that the TCP connection has closed."""
        self._timer.cancel()
        if self._protocol is not None:
            self._protocol.connection_lost(exc or self.error)

    # -- as a transport ---------------------------------------------------------------------------

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """Implement asyncio's Transport.get_extra_info().

        For "ssl_object", return the connection's SSL object. Pass any other ``name`` on to the underlying TCP
        transport.
        """
        return self._tls if name == "ssl_object" else self._tcp.get_extra_info(name, default)

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        """Hand the connection to another protocol."""
        self._protocol = protocol

    def pause_reading(self) -> None:
        """Stop reading from the socket."""
        self._tcp.pause_reading()

    def resume_reading(self) -> None:
        """Read from the socket again."""
        self._tcp.resume_reading()

    def write(self, data: bytes | bytearray | memoryview[Any]) -> None:
        """Encrypt data and send it, after any pending handshake records and alerts."""
        rest = memoryview(data)
        while rest and not self.is_closing():
            rest = rest[self._tls.write(rest) :]
        if (records := self._outgoing.read()) and not self._sent_eof:
            self._tcp.write(records)

    def write_eof(self) -> None:
        """Send close_notify, and as a server also a FIN; reading continues."""
        with contextlib.suppress(ssl.SSLError):  # it waits for the client's close_notify, or TLS has failed
            self._tls.unwrap()
        self.write(b"")
        self._sent_eof = True
        if self._is_server:
            with contextlib.suppress(OSError):  # the client is gone
                self._tcp.write_eof()

    def is_closing(self) -> bool:
        """Return whether the TLS connection is closing or closed."""
        return self._is_closing or self._tcp.is_closing()

    def close(self) -> None:
        """Close the TLS connection gracefully, by sending close_notify.

        A server's socket closes when the client has also finished sending, or after LINGER_S seconds.
        """
        if self.is_closing():
            return
        self._is_closing = True
        self.write_eof()
        self._tcp.resume_reading()
        self._timer.cancel()
        linger_s = LINGER_S if self._is_server and not self._got_eof else 0
        self._timer = asyncio.get_running_loop().call_later(linger_s, self._tcp.close)

    def abort(self) -> None:
        """Close the TCP connection at once, without a TLS shutdown."""
        self._tcp.abort()

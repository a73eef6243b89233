"""Diagnoses why a TLS connection fails, by repeating the handshake with Python's ssl module.

gRPC reports only "Socket closed" when the peer rejects our certificate. The peer may send an alert (RFC 8446
section 6.2) or just close, so our own certificate files are then checked for the cause. If we reject the
peer's certificate, the ssl module gives the reason.
"""

import asyncio
import ssl
from collections.abc import Sequence

from shoal.kvstore.etcd_connection import SERVER_NAME
from shoal.system.machine import timeouts

from ...config import AUTHORITIES, CERTIFICATE, KEY
from ...errors import Unavailable
from .credentials import CertificateRejected, ReloadingTlsCredentials

TIMEOUT_S = 2.0
NOT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE", "PACKET_LENGTH_TOO_LONG", "HTTP_REQUEST")
"""OpenSSL's error reasons when the peer does not speak TLS."""


async def check_tls_handshake(
    address: str, credentials: ReloadingTlsCredentials | None, now: float, server_name: str = ""
) -> None:
    """Try a TLS handshake with the server at ``address``, and raise Unavailable if either side refuses.

    The message says which side refuses and why. A server that does not answer is no error. ``address`` is
    "host:port". The server's certificate is checked against ``server_name`` if given, and otherwise against
    the address. ``now`` is in seconds since 1970.
    """
    host, _, port = address.rpartition(":")
    alert = "good-bye"
    try:
        context = _client_context(credentials)
    except OSError as error:
        assert credentials is not None
        defect = _describe_certificate_defect(credentials, now, fallback=str(error))
        raise Unavailable(f"the files in {credentials.directory} are of no use: {defect}") from None
    try:
        async with timeouts.timeout(TIMEOUT_S):
            reader, writer = await asyncio.open_connection(
                host, int(port), ssl=context, server_hostname=server_name or host
            )
            try:
                if await reader.read(1):  # in TLS 1.3 a client learns only now whether it was accepted
                    return
            finally:
                writer.close()
    except ssl.SSLCertVerificationError as error:
        raise Unavailable(
            f"the certificate that {address} shows is refused here: {error.verify_message.rstrip('.')}"
        ) from None
    except ssl.SSLError as error:
        if error.reason in NOT_TLS:
            if credentials is None:
                return
            raise Unavailable(f"{address} does not speak TLS, and this side does") from None
        alert = (error.reason or str(error)).lower().replace("_", " ")
    except OSError, TimeoutError:
        return
    if credentials is None:
        raise Unavailable(
            f"{address} wants to see a certificate, and this side has none: see the setting certificates"
        )
    reason = _describe_certificate_defect(credentials, now, fallback=f'it says no more than "{alert}"')
    raise Unavailable(f"{address} refuses the certificate {credentials.directory / CERTIFICATE}: {reason}")


def _describe_certificate_defect(credentials: ReloadingTlsCredentials, now: float, *, fallback: str) -> str:
    """Describe why peers would reject this side's certificate, or return ``fallback`` if it is valid."""
    try:
        credentials.check_certificate(now)
    except CertificateRejected as rejection:
        return str(rejection)
    return fallback


async def check_store_tls_handshake(
    endpoints: Sequence[str], credentials: ReloadingTlsCredentials | None, now: float
) -> None:
    """Raise Unavailable if the TLS handshake with an etcd endpoint is refused by either side.

    An endpoint that does not answer is no error, because it may come back later.
    """
    for endpoint in endpoints:
        try:
            await check_tls_handshake(endpoint, credentials, now, SERVER_NAME)
        except Unavailable as refusal:
            raise Unavailable(f"the swarm's store is unavailable: {refusal}") from None


def _client_context(credentials: ReloadingTlsCredentials | None) -> ssl.SSLContext:
    if credentials is None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # only to detect whether it is TLS
    else:
        directory = credentials.directory
        context = ssl.create_default_context(cafile=str(directory / AUTHORITIES))
        context.load_cert_chain(directory / CERTIFICATE, directory / KEY)
    context.set_alpn_protocols(["h2"])
    return context

"""Loads the TLS certificate, key and CA from a directory: cert.pem, key.pem and ca.pem.

    ca.pem      the certificates of the trusted authorities
    cert.pem    the certificate of this program
    key.pem     its private key

New connections use new files without a restart; open connections do not change.
"""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import grpc

from shoal.system.machine.installation import manual_page

from ...config import AUTHORITIES, CERTIFICATE, KEY, NodeConfig
from ...errors import Unavailable
lazy from . import x509

Stamps = tuple[tuple[int, int], ...]


class CertificateRejected(Unavailable):
    """Peers would reject this program's TLS certificate. The error's text is the reason."""


@dataclass(frozen=True, slots=True)
class PemFiles:
    """The contents of ca.pem, cert.pem and key.pem, plus their mtimes and inodes for detecting changes."""

    authorities: bytes
    certificate: bytes
    key: bytes = field(repr=False)
    stamps: Stamps


class ReloadingTlsCredentials:
    """Loads a TLS certificate, its key and the CA from a directory, and reloads them when they change.

    gRPC calls this object from its own threads, so attributes are only ever replaced, never mutated.
    """

    def __init__(self, directory: Path) -> None:
        """Load ca.pem, cert.pem and key.pem from a directory. Raises Unavailable if one is unreadable."""
        self.directory = directory
        self._files = _read_pem_files(directory)
        self._calls = self._files, _channel_credentials(self._files)

    def grpc_channel_credentials(self) -> Any:
        """Return the TLS credentials for a gRPC client.

        They are cached until the certificate files change.
        """
        files = self._current_pem_files()
        if self._calls[0] is not files:
            self._calls = files, _channel_credentials(files)
        return self._calls[1]

    def grpc_server_credentials(self) -> Any:
        """Return gRPC server credentials that require a client certificate."""
        shown = self._files

        def configuration_if_changed() -> Any:
            """Return a new TLS server configuration if the certificate files have changed, otherwise None.

            gRPC calls this for every connection. Returning a new configuration each time would crash the node
            under load, because gRPC frees the previous one while other threads may still be using it.
            """
            nonlocal shown
            files = self._current_pem_files()
            if files is shown:
                return None
            shown = files
            return _server_configuration(files)

        return grpc.dynamic_ssl_server_credentials(
            _server_configuration(shown), configuration_if_changed, require_client_authentication=True
        )

    def check_certificate(self, now: float, holder: tuple[str, str] | None = None) -> None:
        """Raise CertificateRejected if peers would reject this TLS certificate at the Unix time ``now``.

        If ``holder`` is given as (node name, swarm role), the certificate must also be issued for that
        holder.
        """
        files = self._current_pem_files()
        key_pair = x509.KeyPair(files.certificate, files.key)
        try:
            x509.check_key_pair(files.authorities, key_pair, now)
            subject = x509.certificate_info(files.certificate).subject
        except x509.BadCertificate as error:
            raise CertificateRejected(str(error)) from None
        if holder is None or (subject is not None and (subject.name, subject.part) == holder):
            return
        found = f"{subject.part} {subject.name}" if subject is not None else "nobody in a swarm"
        raise CertificateRejected(f"it is for {found}, and this is {holder[1]} {holder[0]}")

    def _current_pem_files(self) -> PemFiles:
        """Return the contents of the PEM files, reloading them if they have changed.

        The previous contents are kept while the new files are unreadable, or the key does not match the
        certificate.
        """
        if _file_mtimes_and_inodes(self.directory) != self._files.stamps:
            try:
                files = _read_pem_files(self.directory)
                if x509.key_matches_certificate(x509.KeyPair(files.certificate, files.key)):
                    self._files = files
            except Unavailable, x509.BadCertificate:
                pass  # half written or damaged: keep the former files
        return self._files


def load_node_credentials(config: NodeConfig, now: float) -> ReloadingTlsCredentials | None:
    """Load the node's certificates, if it has any. Raises Unavailable if other nodes would refuse them."""
    if config.certificates is None:
        return None
    credentials = ReloadingTlsCredentials(config.certificates)
    try:
        credentials.check_certificate(now, (config.name, config.role))
    except CertificateRejected as rejection:
        raise Unavailable(
            f"the others would refuse the certificate {config.certificates / CERTIFICATE}: {rejection}; "
            f'"shoal certs node {config.name}" makes one where the authority is; '
            f"a host that has joined by token joins again ({manual_page('reference/cluster/machines.md')})"
        ) from None
    return credentials


def _channel_credentials(files: PemFiles) -> Any:
    return grpc.ssl_channel_credentials(files.authorities, files.key, files.certificate)


def _server_configuration(files: PemFiles) -> Any:
    return grpc.ssl_server_certificate_configuration([(files.key, files.certificate)], files.authorities)


def _read_pem_files(directory: Path) -> PemFiles:
    stamps = _file_mtimes_and_inodes(directory)
    try:
        authorities, certificate, key = (
            (directory / name).read_bytes() for name in (AUTHORITIES, CERTIFICATE, KEY)
        )
    except OSError as error:
        raise Unavailable(
            f"{error.filename} cannot be read ({error.strerror}): a directory of certificates holds "
            f'{AUTHORITIES}, {CERTIFICATE} and {KEY}, and "shoal certs" makes them'
        ) from None
    return PemFiles(authorities, certificate, key, stamps)


def _file_mtimes_and_inodes(directory: Path) -> Stamps:
    """Return the mtime (ns) and inode of ca.pem, cert.pem and key.pem, for detecting when they change."""
    stamps = []
    for name in (AUTHORITIES, CERTIFICATE, KEY):
        try:
            status = (directory / name).stat()
        except OSError:
            stamps.append((0, 0))
        else:
            stamps.append((status.st_mtime_ns, status.st_ino))
    return tuple(stamps)

"""Creates a certificate authority (CA) and issues certificates, each in its own directory.

Each row below shows a directory, its files, and where the files belong:

    authority/   ca.pem, ca-key.pem            the signing key; it stays on this machine
    node-1/      ca.pem, cert.pem, key.pem     to be copied to the machine of node-1
    etcd-1/  bench/  ...

Only the owner can read the files (0600). Existing files are only replaced on request.
"""

import os
import secrets
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from shoal.cluster.layout import etcd_address, swarm_store_directory
from shoal.cluster.record import AUTHORITY, BENCH, METRICS_PASSWORD, Cluster, ClusterError, etcd_member_name
from shoal.kvstore.etcd_connection import SERVER_NAME
from shoal.node.config import AUTHORITIES, AUTHORITY_KEY, CERTIFICATE, KEY
from shoal.node.edge.tls import x509
from shoal.node.edge.tls.x509 import AUTHORITY_DAYS, DAY_S, CertificateSubject
from shoal.node.settings import NODE_NAME
from shoal.system.advice.suggestions import suggested_certs_command
from shoal.system.machine import durable_files

CLOCK_BACK_S = 365 * DAY_S
"""Certificates are backdated by this much, in case the clock is set back while a cluster runs."""


@dataclass(frozen=True, slots=True)
class IssuedCertificate:
    """A certificate's directory and its parsed fields."""

    path: Path
    shown: x509.CertificateInfo


def create_certificate_authority(
    directory: Path, name: str, now: float, days: int = x509.AUTHORITY_DAYS
) -> Path:
    """Create the CA and return its directory. ``now`` is Unix time. Raises ClusterError."""
    place = directory / AUTHORITY
    if place.exists():
        raise ClusterError(
            f"there is already an authority in {place}. A new one would make its certificates invalid: "
            "choose another --directory"
        )
    with _reraise_as_cluster_error():
        key_pair = x509.new_certificate_authority(name, now, days)
    write_private_files(place, {AUTHORITIES: key_pair.certificate, AUTHORITY_KEY: key_pair.key})
    return place


def issue_certificate(
    directory: Path,
    subject: x509.CertificateSubject,
    now: float,
    days: int = x509.CERTIFICATE_DAYS,
    *,
    replace: bool = False,
) -> Path:
    """Create a key and a certificate signed by the CA; return their directory. Raises ClusterError."""
    place = directory / subject.name
    if subject.name == AUTHORITY or not NODE_NAME.fullmatch(subject.name):
        raise ClusterError(
            f'"{subject.name}" cannot name a certificate: use at most 63 letters, digits and . _ -'
        )
    if place.exists() and not replace:
        raise ClusterError(f"{place} already exists: use --replace to replace the certificate")
    authority = _load_certificate_authority(directory)
    with _reraise_as_cluster_error():
        key_pair = x509.issue_key_pair(authority, subject, now, days)
    # Write the certificate last: a concurrent reader then sees a mismatch between key and certificate.
    write_private_files(
        place, {AUTHORITIES: authority.certificate, KEY: key_pair.key, CERTIFICATE: key_pair.certificate}
    )
    return place


def list_certificates(directory: Path) -> list[IssuedCertificate]:
    """Return the CA's certificate, then the others sorted by name. Raises ClusterError."""
    paths = [directory / AUTHORITY / AUTHORITIES, *sorted(directory.glob(f"*/{CERTIFICATE}"))]
    if not paths[0].exists():
        new = suggested_certs_command("authority", directory)
        raise ClusterError(f'there is no authority in {directory}: "{new}" makes one')
    return [IssuedCertificate(path.parent, _read_certificate_info(path)) for path in paths]


def _read_certificate_info(path: Path) -> x509.CertificateInfo:
    try:
        return x509.certificate_info(path.read_bytes())
    except (OSError, x509.BadCertificate) as error:
        raise ClusterError(f"{path} cannot be read: {error}") from None


def _load_certificate_authority(directory: Path) -> x509.KeyPair:
    place = directory / AUTHORITY
    try:
        return x509.KeyPair((place / AUTHORITIES).read_bytes(), (place / AUTHORITY_KEY).read_bytes())
    except OSError as error:
        new = suggested_certs_command("authority", directory)
        raise ClusterError(
            f'{error.filename} cannot be read ({error.strerror}): "{new}" makes an authority'
        ) from None


@contextmanager
def _reraise_as_cluster_error() -> Iterator[None]:
    """Re-raise an x509.BadCertificate from the `with` block as a ClusterError."""
    try:
        yield
    except x509.BadCertificate as error:
        raise ClusterError(str(error)) from None


def write_private_files(place: Path, files: dict[str, bytes]) -> None:
    """Write each file atomically, with mode 0600. Raises ClusterError."""
    try:
        place.mkdir(mode=0o700, parents=True, exist_ok=True)
        for name, content in files.items():
            draft = place / f"{name}.new"
            draft.unlink(missing_ok=True)
            with os.fdopen(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
                file.write(content)
            draft.replace(place / name)
    except OSError as error:
        raise ClusterError(f"{place} cannot be written: {error.strerror}") from None


def create_credentials(cluster: Cluster, now: float) -> None:
    """Create the TLS certificates that a cluster lacks, and the password of its metrics endpoints.

    Each node, each etcd member and the `shoal` command gets a certificate, which is valid for as long as the
    cluster's certificate authority. A cluster that moves gets them anew, for its new addresses.
    Raises ClusterError.
    """
    directory = cluster.certificate_directory
    assert directory is not None, "an insecure cluster has no certificates"
    subjects = []
    if not (directory / AUTHORITY).exists():
        write_private_files(cluster.directory, {METRICS_PASSWORD: secrets.token_urlsafe().encode()})
        create_certificate_authority(directory, f"shoal {cluster.name}", now - CLOCK_BACK_S)
        subjects.append(CertificateSubject(BENCH, "client"))
    if subjects or cluster.former_blocks:
        subjects += _subjects_of_stores(cluster)
    for config in (entry.config for entry in cluster.nodes):
        # Until a node has started, a crash may have left only a part of its certificate.
        if cluster.former_blocks or not (config.directory.exists() and (directory / config.name).exists()):
            part = "manager" if config.role == "manager" else "worker"
            subjects.append(CertificateSubject(config.name, part, (), (config.underlay_address,)))  # type: ignore[arg-type]
    issue_certificates(cluster, subjects, now)


def _subjects_of_stores(cluster: Cluster) -> Iterator[CertificateSubject]:
    blocks = (cluster.block, *cluster.former_blocks)  # members agree on a move at their former addresses
    if cluster.swarm:
        for number in range(1, cluster.etcd_members + 1):
            yield store_subject(etcd_member_name(number), *(etcd_address(block, number) for block in blocks))
    for endpoint in cluster.formed:
        yield store_subject(swarm_store_directory(cluster, endpoint).name, endpoint.partition(":")[0])


def store_subject(name: str, *addresses: str) -> CertificateSubject:
    """Return the subject of the certificate of an etcd member that listens at these loopback addresses."""
    # Members also check the source address of a call, which is 127.0.0.1 on loopback.
    return CertificateSubject(name, "store", (SERVER_NAME,), tuple(dict.fromkeys((*addresses, "127.0.0.1"))))


def issue_certificates(cluster: Cluster, subjects: Iterable[CertificateSubject], now: float) -> None:
    """Issue or replace certificates with a cluster's own authority. Raises ClusterError."""
    assert cluster.certificate_directory is not None, "an insecure cluster has no certificates"
    for subject in subjects:
        issue_certificate(
            cluster.certificate_directory, subject, now - CLOCK_BACK_S, AUTHORITY_DAYS, replace=True
        )


def sync_credentials(cluster: Cluster) -> None:
    """Wait until the disk has the credentials of a cluster that is to be kept. Raises OSError."""
    directory = cluster.certificate_directory
    if directory is not None and not cluster.is_temporary:
        password = cluster.directory / METRICS_PASSWORD
        durable_files.sync(*directory.rglob("*"), directory, password, cluster.directory)

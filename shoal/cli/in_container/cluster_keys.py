"""Makes the certificates of the Compose cluster, and hands each kind of container only its own.

Docker may give a container another address at each start. So a certificate names all addresses of the
network, and a host that returns needs neither the CA nor the console. The subnet changes only with a new
network, and then the console starts again, too.
"""

import secrets
import shutil
from ipaddress import IPv4Network
from pathlib import Path

from shoal.cli.in_container.host import HOSTS_MAX, MANAGERS
from shoal.cli.in_container.layout import CERTIFIED_SUBNET, STORE_NAME
from shoal.cluster.authority import (
    CLOCK_BACK_S,
    create_certificate_authority,
    issue_certificate,
    write_private_files,
)
from shoal.cluster.record import BENCH, METRICS_PASSWORD
from shoal.kvstore.etcd_connection import SERVER_NAME
from shoal.node.config import AUTHORITIES, CERTIFICATE, KEY
from shoal.node.edge.tls.x509 import AUTHORITY_DAYS, CertificateSubject, Part

ETCD = "etcd"
ETCD_NAMES = (SERVER_NAME, STORE_NAME, "etcd-1", "etcd-2", "etcd-3")


def provide_keys(own: Path, hosts: Path, etcd: Path, subnet: IPv4Network, now: float) -> None:
    """Fill the three directories, unless their keys fit each other and the subnet.

    Only ``own`` gets the keys of the CA and of the operator. Raises ClusterError, OSError.
    """
    now -= CLOCK_BACK_S
    marker = hosts / CERTIFIED_SUBNET
    if not (own / BENCH / CERTIFICATE).exists():
        marker.unlink(missing_ok=True)
        if own.exists():
            shutil.rmtree(own)  # the first start was interrupted
        create_certificate_authority(own, "shoal compose", now)
        issue_certificate(own, CertificateSubject(BENCH, "client"), now, AUTHORITY_DAYS)
    if marker.exists() and marker.read_text() == str(subnet) and (etcd / ETCD / CERTIFICATE).exists():
        return
    marker.unlink(missing_ok=True)
    addresses = tuple(map(str, subnet.hosts()))
    _hand_out(own, CertificateSubject(ETCD, "store", ETCD_NAMES, addresses), etcd, now)
    for name in (f"node-{number}" for number in range(1, HOSTS_MAX + 1)):
        role: Part = "manager" if name in MANAGERS else "worker"
        _hand_out(own, CertificateSubject(name, role, (), addresses), hosts, now)
    password = secrets.token_urlsafe().encode()
    write_private_files(hosts, {METRICS_PASSWORD: password, CERTIFIED_SUBNET: str(subnet).encode()})


def _hand_out(own: Path, subject: CertificateSubject, volume: Path, now: float) -> None:
    issued = issue_certificate(own, subject, now, AUTHORITY_DAYS, replace=True)
    files = {name: (issued / name).read_bytes() for name in (AUTHORITIES, KEY, CERTIFICATE)}
    write_private_files(volume / subject.name, files)
    shutil.rmtree(issued)

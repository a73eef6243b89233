"""Creates the TLS certificates with which docker clients reach a Shoal that runs inside a container.

They are signed by a separate CA, because `shoal down` deletes a cluster's CA, and the client certificate that
the user has copied out of the container must stay valid.
"""

import shutil
from pathlib import Path

from shoal.cluster.authority import CLOCK_BACK_S, create_certificate_authority, issue_certificate
from shoal.cluster.record import AUTHORITY
from shoal.node.edge.tls.x509 import AUTHORITY_DAYS, CertificateSubject

SERVER = CertificateSubject("server", "manager", ("localhost",), ("127.0.0.1",))
CLIENT = CertificateSubject("client", "client")


def create_certificates_if_missing(directory: Path, now: float) -> None:
    """Create ``directory`` with a TLS server certificate and a client certificate for the Engine API.

    Do nothing if the directory already exists. Raises ClusterError, OSError.
    """
    if directory.exists():
        return
    draft = directory.with_suffix(".new")
    if draft.exists():
        shutil.rmtree(draft)
    now -= CLOCK_BACK_S
    create_certificate_authority(draft, "shoal container", now)
    for subject in (SERVER, CLIENT):
        issue_certificate(draft, subject, now, AUTHORITY_DAYS)
    shutil.rmtree(draft / AUTHORITY)  # nothing else is ever signed
    draft.rename(directory)

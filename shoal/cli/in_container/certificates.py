"""Makes the certificates of the published Engine API.

They have an authority of their own. That of a cluster ends with `shoal down`, and the copy of the client
certificate on the user's machine must outlive it.
"""

from __future__ import annotations

import shutil
from pathlib import Path

from shoal.cluster.authority import CLOCK_BACK_S, issue, make_authority
from shoal.cluster.record import AUTHORITY
from shoal.node.edge.tls.x509 import AUTHORITY_DAYS, Subject

SERVER = Subject("server", "manager", ("localhost",), ("127.0.0.1",))
CLIENT = Subject("client", "client")


def create_once(directory: Path, now: float) -> None:
    """Make the folders server and client in a directory, unless it exists. Raises ClusterError, OSError."""
    if directory.exists():
        return
    draft = directory.with_suffix(".new")
    if draft.exists():
        shutil.rmtree(draft)
    now -= CLOCK_BACK_S
    make_authority(draft, "shoal container", now)
    for subject in (SERVER, CLIENT):
        issue(draft, subject, now, AUTHORITY_DAYS)
    shutil.rmtree(draft / AUTHORITY)  # nothing else is ever signed
    draft.rename(directory)

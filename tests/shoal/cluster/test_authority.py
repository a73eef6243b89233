"""The authority in a directory: nothing is written over, nothing is readable for others."""

import stat
import time
from pathlib import Path

import pytest

from shoal.cluster.authority import create_certificate_authority, issue_certificate, list_certificates
from shoal.cluster.record import ClusterError
from shoal.node.edge.tls.x509 import CertificateSubject

NODE = CertificateSubject("node-1", "manager", (), ("10.0.0.1",))


def contents(directory: Path) -> dict[str, bytes]:
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*.*")}


def test_nothing_is_written_over_unless_asked_for(tmp_path: Path) -> None:
    create_certificate_authority(tmp_path, "classroom", time.time())
    issue_certificate(tmp_path, NODE, time.time())
    before = contents(tmp_path)
    with pytest.raises(ClusterError, match="there is already an authority in"):
        create_certificate_authority(tmp_path, "classroom", time.time())
    with pytest.raises(ClusterError, match="already exists: use --replace to replace the certificate"):
        issue_certificate(tmp_path, NODE, time.time())
    assert contents(tmp_path) == before
    issue_certificate(tmp_path, NODE, time.time(), replace=True)
    changed = {name for name, content in contents(tmp_path).items() if content != before[name]}
    assert changed == {"node-1/cert.pem", "node-1/key.pem"}


def test_all_files_are_their_owners_alone(tmp_path: Path) -> None:
    directory = tmp_path / "certificates"
    create_certificate_authority(directory, "classroom", time.time())
    issue_certificate(directory, NODE, time.time())
    modes = {path.name: stat.S_IMODE(path.stat().st_mode) for path in directory.rglob("*")}
    assert modes == {
        "authority": 0o700,
        "node-1": 0o700,
        "ca.pem": 0o600,
        "ca-key.pem": 0o600,
        "cert.pem": 0o600,
        "key.pem": 0o600,
    }


def test_the_key_of_the_authority_stays_where_it_is(tmp_path: Path) -> None:
    create_certificate_authority(tmp_path, "classroom", time.time())
    place = issue_certificate(tmp_path, NODE, time.time())
    assert sorted(path.name for path in place.iterdir()) == ["ca.pem", "cert.pem", "key.pem"]
    assert [issued.shown.name for issued in list_certificates(tmp_path)] == ["classroom", "node-1"]


@pytest.mark.parametrize("name", ["authority", "..", "a/b"])
def test_a_name_that_leads_elsewhere_is_refused(tmp_path: Path, name: str) -> None:
    create_certificate_authority(tmp_path, "classroom", time.time())
    with pytest.raises(ClusterError, match="cannot name a certificate"):
        issue_certificate(tmp_path, CertificateSubject(name, "manager"), time.time())


def test_a_spoilt_certificate_is_named(tmp_path: Path) -> None:
    create_certificate_authority(tmp_path, "classroom", time.time())
    spoilt = issue_certificate(tmp_path, NODE, time.time()) / "cert.pem"
    spoilt.write_text("-")
    with pytest.raises(ClusterError, match=f"^{spoilt} cannot be read: this is no certificate"):
        list_certificates(tmp_path)

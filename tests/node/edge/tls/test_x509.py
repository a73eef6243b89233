"""Certificates as Python's own ssl and a strict verifier take them."""

from datetime import UTC, datetime
from ipaddress import IPv4Address

import pytest
from cryptography import x509 as fields
from cryptography.x509.verification import PolicyBuilder, Store, VerificationError

from shoal.node.edge.tls import x509
from shoal.node.edge.tls.x509 import DAY_S, BadCertificate, CertificateSubject

NOW = 1_800_000_000.0
AUTHORITY = x509.new_certificate_authority("classroom", NOW)
SUBJECT = CertificateSubject("node-1", "worker", ("laptop",), ("10.0.0.1",))


def test_a_certificate_says_for_whom_it_is() -> None:
    shown = x509.certificate_info(x509.issue_key_pair(AUTHORITY, SUBJECT, NOW).certificate)
    assert shown.subject == SUBJECT
    assert (shown.issuer, shown.ends - NOW) == ("classroom", 90 * DAY_S)
    assert x509.certificate_info(AUTHORITY.certificate).subject is None


def test_a_strict_verifier_takes_it_for_its_names_and_its_time_only() -> None:
    """The profile of RFC 5280 and of browsers, on both sides of a handshake."""
    certificate = fields.load_pem_x509_certificate(x509.issue_key_pair(AUTHORITY, SUBJECT, NOW).certificate)
    store = Store([fields.load_pem_x509_certificate(AUTHORITY.certificate)])

    def at(days: float) -> PolicyBuilder:
        return PolicyBuilder().store(store).time(datetime.fromtimestamp(NOW + days * DAY_S, UTC))

    at(0).build_client_verifier().verify(certificate, [])
    for name in (
        fields.DNSName("laptop"),
        fields.IPAddress(IPv4Address("10.0.0.1")),
    ):
        at(89).build_server_verifier(name).verify(certificate, [])
    with pytest.raises(VerificationError):  # its name is no place
        at(0).build_server_verifier(fields.DNSName("node-1")).verify(certificate, [])
    with pytest.raises(VerificationError):
        at(91).build_client_verifier().verify(certificate, [])


def test_a_client_cannot_pretend_to_be_a_node() -> None:
    bench = x509.issue_key_pair(AUTHORITY, CertificateSubject("bench", "client"), NOW)
    store = Store([fields.load_pem_x509_certificate(AUTHORITY.certificate)])
    policy = PolicyBuilder().store(store).time(datetime.fromtimestamp(NOW, UTC))
    with pytest.raises(VerificationError):
        policy.build_server_verifier(fields.DNSName("swarm-client")).verify(
            fields.load_pem_x509_certificate(bench.certificate), []
        )


def test_nobody_outlives_the_authority() -> None:
    brief = x509.new_certificate_authority("brief", NOW, days=10)
    assert (
        x509.certificate_info(x509.issue_key_pair(brief, SUBJECT, NOW).certificate).ends == NOW + 10 * DAY_S
    )


def test_the_authority_alone_decides_what_it_vouches_for() -> None:
    request = x509.new_certificate_signing_request(x509.new_private_key(), "authority")
    shown = x509.certificate_info(x509.sign_certificate(AUTHORITY, request, SUBJECT, NOW))
    assert shown.name == "node-1"


@pytest.mark.parametrize("request_", [b"", b"-----BEGIN CERTIFICATE REQUEST-----\n", AUTHORITY.certificate])
def test_what_is_no_request_is_refused(request_: bytes) -> None:
    with pytest.raises(BadCertificate, match="this is no signing request"):
        x509.sign_certificate(AUTHORITY, request_, SUBJECT, NOW)


def test_why_a_certificate_is_no_good() -> None:
    good, alien = (
        x509.issue_key_pair(AUTHORITY, SUBJECT, NOW),
        x509.new_certificate_authority("somebody", NOW),
    )

    def trouble(key_pair: x509.KeyPair, now: float = NOW) -> str:
        with pytest.raises(x509.BadCertificate) as rejected:
            x509.check_key_pair(AUTHORITY.certificate, key_pair, now)
        return str(rejected.value)

    x509.check_key_pair(AUTHORITY.certificate, good, NOW)
    assert trouble(good, NOW + 91 * DAY_S) == "it has expired on 2027-04-15 08:00 UTC"
    assert "is the clock of this machine right?" in trouble(good, NOW - DAY_S)
    assert "does not belong to the key" in trouble(x509.KeyPair(good.certificate, x509.new_private_key()))
    assert 'was signed by "somebody"' in trouble(x509.issue_key_pair(alien, SUBJECT, NOW))
    namesake = x509.new_certificate_authority("classroom", NOW)  # the same name is not the same key
    assert 'was signed by "classroom"' in trouble(x509.issue_key_pair(namesake, SUBJECT, NOW))


@pytest.mark.parametrize(
    ("name", "dns_names", "addresses"),
    [("", (), ()), ("x" * 64, (), ()), ("a", ("bücher",), ()), ("a", (), ("10.0.0.256",))],
)
def test_impossible_subjects_are_refused(name: str, dns_names: tuple[str], addresses: tuple[str]) -> None:
    with pytest.raises(BadCertificate):
        CertificateSubject(name, "worker", dns_names, addresses)


@pytest.mark.parametrize("days", [0, 10**6, 10**12])
def test_impossible_lives_are_refused(days: int) -> None:
    with pytest.raises(BadCertificate, match="a certificate lives for 1 to"):
        x509.new_certificate_authority("classroom", NOW, days)


def test_a_key_is_in_no_message() -> None:
    """What is printed of a value that has one."""
    assert "PRIVATE" not in repr(AUTHORITY)

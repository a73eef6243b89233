"""Decides which names outside a container's networks are forwarded to public DNS."""

import ipaddress

import dns.exception
import dns.message
import dns.rcode
import dns.rdatatype
import dns.rrset

MACHINE_NAMES = ("host.docker.internal", "gateway.docker.internal")
"""Names that resolve to the real machine, as in Docker Desktop."""
TIME_TO_LIVE_S = 60
_COMMON_ENDINGS = ("com", "org", "net", "edu", "gov", "dev", "info")


def should_forward(name: str) -> bool:
    """Return whether a query for ``name`` may be forwarded to public DNS.

    Names without a dot, tasks.SERVICE, and reverse lookups of private addresses (RFC 6303) are not forwarded.
    """
    backwards, is_reverse, _ = name.lower().partition(".in-addr.arpa")
    if not is_reverse:
        return "." in name and not (name.startswith("tasks.") and name.count(".") == 1)
    try:
        return ipaddress.ip_address(".".join(reversed(backwards.split(".")))).is_global
    except ValueError:
        return False


def looks_like_public_domain(name: str) -> bool:
    """Guess from its top-level domain whether a name is a public one rather than a container's."""
    ending = name.lower().rpartition(".")[2]
    return should_forward(name) and (ending in _COMMON_ENDINGS or (len(ending) == 2 and ending.isalpha()))


def queried_name(query: bytes) -> str:
    """Return the name in a query's question; "" if the query is malformed."""
    try:
        return dns.message.from_wire(query).question[0].name.to_text(omit_final_dot=True)
    except dns.exception.DNSException, ValueError, IndexError:
        return ""


def answer_query_at_lan_gateway(query: bytes, gateway: str, *, has_internet: bool) -> bytes | None:
    """Answer a DNS query that the LAN's gateway handles itself, such as one for host.docker.internal.

    Return None if the query must be forwarded to the real machine's resolver.
    """
    try:
        response = dns.message.make_response(dns.message.from_wire(query), recursion_available=True)
        question = response.question[0]
    except dns.exception.DNSException, ValueError, IndexError:
        return query[:2] + b"\x80\x01" + bytes(8)  # FORMERR
    name = question.name.to_text(omit_final_dot=True).lower()
    if name in MACHINE_NAMES:
        if question.rdtype == dns.rdatatype.A:
            response.answer = [dns.rrset.from_text(question.name, TIME_TO_LIVE_S, "IN", "A", gateway)]
    elif not has_internet or (question.rdtype != dns.rdatatype.NS and not should_forward(name)):
        response.set_rcode(dns.rcode.NXDOMAIN)
    else:
        return None
    return response.to_wire()

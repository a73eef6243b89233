"""Makes a failed run undecided if something that only the guest lacks can explain the failure.

Programs probe for many features that they can do without. So a missing feature counts only if the process
gave up soon after asking for it (patch/missing.c), or if a failure quotes the error.
"""

from __future__ import annotations

import errno
import os
import re
from collections.abc import Iterator

from shoal.cluster.live.downloads import has_internet
from shoal.guest.messages import Missing, Played
from shoal.judge.verdict import Finding, Verdict
from shoal.node.internet.notices import SWITCHED_OFF
from shoal.suggestions import suggested

ROUTINE = re.compile(
    # rseq, clone3, io_uring_setup, pkey_alloc and get_mempolicy, which runtimes try at each start
    r"system call (334|435|425|330|239)$"
    # options of IPv6, which every kernel refuses on a socket of IPv4
    r"|socket option \d+ of level 41$"
    # the audit socket, which su and sudo try, and Multipath TCP, which Go does
    r"|sockets of family (16 with protocol 9|\d+ with protocol 262)$"
    # limits, processors and security modules, which differ between real machines as well
    r"|/sys/(fs/(cgroup|selinux)|kernel/(mm|security)|devices/system|module/apparmor)\b"
    r"|/proc/sys/(crypto|kernel/yama)/"
    # what comes and goes with descriptors, threads and interfaces
    r"|/proc/(self|thread-self)/(fd|fdinfo|task|root|cwd|attr|loginuid)\b"
    r"|/sys/class/net/|/proc/sys/net/ipv[46]/(conf|neigh)/(?!all/|default/)"
)
"""What explains no failure: any program that fails early for its own reasons has just asked for it."""
OUT_OF_REACH = re.compile(rf"shoal: (\S+) is out of reach: {re.escape(SWITCHED_OFF)}")


def verdict_of(played: Played) -> Verdict:
    """Return the verdict of a run, without the findings that the guest may have caused."""
    result = played.result
    # A wrong answer is wrong on any kernel.
    of_histories = [finding for workload in result.workloads for finding in workload.verdict.findings]
    findings, undecided = [], []
    for finding in result.verdict.findings:
        is_wrong_answer = finding.kind != "recovery" and any(
            finding.sentence == other.sentence for other in of_histories
        )
        cause = "" if is_wrong_answer else next(_causes(played, finding), "")
        if cause:
            undecided.append(f"{cause}. So this does not count: {finding.sentence}")
        else:
            findings.append(finding)
    return Verdict(tuple(findings), (*undecided, *result.verdict.undecided))


def _causes(played: Played, finding: Finding) -> Iterator[str]:
    """Yield what the guest lacks and a finding may follow from, each with a remedy."""
    remedy = f'try "{suggested("play")}"'
    evidence = "\n".join([finding.sentence, *(line.what for line in finding.printed)])
    for missing in reversed(played.missing):
        if _is_special(missing) and (missing.was_fatal or _is_quoted(missing, evidence)):
            yield f"the guest kernel lacks {missing.what}, which {missing.program} has asked for: {remedy}"
    if has_internet():  # a live run would have it
        output = "\n".join([evidence, *(line.what for line in played.printed.lines if line.at <= finding.at)])
        for target in OUT_OF_REACH.findall(output):
            yield (
                f"the guest has no internet, and a container has asked for {target}: {remedy}, "
                "or set SHOAL_NODE_INTERNET=false if your system must work without it"
            )


def _is_special(missing: Missing) -> bool:
    """Return whether a request is no routine probe, and might succeed in a live run."""
    if ROUTINE.match(missing.what):
        return False
    # A sysctl of the network can appear here later, with its module.
    is_file = missing.what.startswith("/") and not missing.what.startswith("/proc/sys/net/")
    return not is_file or os.path.lexists(missing.what)


def _is_quoted(missing: Missing, text: str) -> bool:
    if missing.error == errno.ENOENT:
        return missing.what in text
    return os.strerror(missing.error).lower() in text.lower()

"""Turns a failure into "undecided" if a feature that the guest kernel lacks may have caused it.

Programs probe for many features that they can do without. So a missing feature is blamed only if a container
or a `docker exec` failed soon after requesting it (patch/missing.c), or if the failure's text quotes the
resulting error.
"""

import errno
import math
import os
import re
from collections.abc import Iterator

from shoal.engines.guest.messages import MissingKernelFeature, Played
from shoal.judge.verdict import DiscountedFinding, Finding, Verdict, discount, discount_findings
from shoal.node.internet.notices import SWITCHED_OFF
from shoal.scenario.files.node_settings import has_internet
from shoal.scenario.results.result import Result
from shoal.system.advice.suggestions import suggested_command

ROUTINE = re.compile(
    # rseq, clone3, io_uring_setup, pkey_alloc and get_mempolicy, which runtimes try at each start
    r"system call (334|435|425|330|239)$"
    # options of IPv6, which every kernel refuses on a socket of IPv4
    r"|socket option \d+ of level 41$"
    # the audit socket, which su and sudo try, and Multipath TCP, which Go does
    r"|sockets of family (16 with protocol 9|\d+ with protocol 262)$"
    # limits, processors and security modules, which differ between real machines as well
    r"|/sys/(fs/(cgroup|selinux)|kernel/(mm|security)|devices/system|module/apparmor)\b"
    r"|/proc/sys/(crypto|kernel/yama)/|/proc/(self|thread-self)/(attr|loginuid)\b"
)
"""Matches features that programs probe at startup. These explain a failure only if the failure names them."""
TRANSIENT = re.compile(
    r"/proc/(self|thread-self)/(fd|fdinfo|task|root|cwd)\b"
    r"|/sys/class/net/|/proc/sys/net/ipv[46]/(conf|neigh)/(?!all/|default/)"
)
"""Matches paths that can be missing on any kernel, as descriptors, threads and interfaces come and go."""
OUT_OF_REACH = re.compile(rf"shoal: (\S+) is out of reach: {re.escape(SWITCHED_OFF)}")


def result_allowing_for_missing_features(played: Played) -> Result:
    """Return a run's result, without blaming the user's program for limitations of the guest kernel.

    Each finding that such a limitation may have caused is downgraded from "failed" to "undecided".
    """
    return played.result.with_outcomes(
        outcome.with_verdict(discount_for_missing_features(played, outcome.verdict))
        for outcome in played.result.checks
    )


def discount_for_missing_features(played: Played, verdict: Verdict) -> Verdict:
    """Return any verdict of the run ``played``, with the findings discounted that the guest may explain."""
    # A wrong answer is wrong on any kernel.
    wrong_answers = {
        (finding.judged_as or finding.kind, finding.at)
        for workload in played.result.workloads
        for finding in workload.verdict.findings
        if finding.kind != "recovery"
    }

    def excuse(finding: Finding) -> DiscountedFinding | None:
        if (finding.judged_as or finding.kind, finding.at) in wrong_answers:
            return None
        cause = next(_limitations_that_may_cause_finding(played, finding), "")
        return discount(finding, cause) if cause else None

    return discount_findings(verdict, excuse)


def _limitations_that_may_cause_finding(played: Played, finding: Finding) -> Iterator[str]:
    """Yield a sentence, with a remedy, for each limitation of the guest that may have caused a finding."""
    remedy = f'try "{suggested_command("play")}"'
    evidence = "\n".join([finding.sentence, *(line.what for line in finding.printed)])
    steps = [step for step in played.result.steps if step.problem and step.what == finding.subject]
    ended = max((step.ended for step in steps if step.began <= finding.at), default=math.inf)
    for missing in reversed(played.missing):
        if ROUTINE.match(missing.what):
            explains = missing.what in finding.sentence
        else:
            was_fatal = missing.fatal_at is not None and missing.fatal_at <= ended
            explains = was_fatal or _text_mentions_error(missing, evidence)
        if explains and _may_exist_on_real_kernel(missing.what):
            yield f"the guest kernel lacks {missing.what}, which {missing.program} has asked for: {remedy}"
    if has_internet():  # a live run would have it
        output = "\n".join([evidence, *(line.what for line in played.printed.lines if line.at <= finding.at)])
        for target in OUT_OF_REACH.findall(output):
            yield (
                f"the guest has no internet, and a container has asked for {target}: {remedy}, "
                "or set SHOAL_NODE_INTERNET=false if your system must work without it"
            )


def has_ended_a_program(missing: MissingKernelFeature) -> bool:
    """Return whether a program has failed soon after asking for a feature that a real kernel may have."""
    is_unusual = not ROUTINE.match(missing.what) and _may_exist_on_real_kernel(missing.what)
    return is_unusual and missing.fatal_at is not None


def _may_exist_on_real_kernel(what: str) -> bool:
    """Return whether this machine's own kernel might have the feature ``what``, which the guest lacks."""
    if TRANSIENT.match(what):
        return False
    if not what.startswith("/") or os.path.lexists(what):
        return True
    # A folder of sysctls of the network can appear later, with its module.
    return what.startswith("/proc/sys/net/") and not os.path.isdir(os.path.dirname(what))


def _text_mentions_error(missing: MissingKernelFeature, text: str) -> bool:
    if missing.error == errno.ENOENT:
        return missing.what in text
    return os.strerror(missing.error).lower() in text.lower()

"""Chooses the experiments of `shoal try` from the calls that the application makes without a fault."""

import itertools
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field

from shoal.cluster.calls.entries import Link
from shoal.docker.compose.project import DeployableComposeProject
from shoal.node.calls.protocols import traits_of
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.usual import CallKey
from shoal.trial.findings import NotTested
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.plan.order import in_order
from shoal.trial.result import TESTS, CallGraphEdge

TESTS_END_TOO = "the tests run there, and would end with it"
NO_DURABILITY = "the loss of a host only tests its connections: search a scenario with a workload for that"


@dataclass(slots=True)
class Plan:
    """The experiments in the order in which they run, and what they leave out."""

    experiments: list[Experiment] = field(default_factory=list)
    not_tested: list[NotTested] = field(default_factory=list)


def plan_experiments(
    project: DeployableComposeProject, baseline: FaultFreeBaseline, options: TryCommandOptions
) -> Plan:
    """Plan the experiments, in the order in which one copy makes them.

    Every site gets its faults. Only `--budget` cuts a plan short, and the run is then undecided.
    """
    planner = _Planner(project, baseline, options)
    for service in planner.targets:
        planner.add_service(service)
    for link in planner.links:
        if planner.is_chosen(link):
            planner.add_link(link)
    planner.add_groups()
    unique = {experiment.name: experiment for experiment in planner.plan.experiments}
    callers = {link.caller for link in planner.links}
    planner.plan.experiments = in_order(unique.values(), callers, baseline.testers)
    return planner.plan


def running_services(project: DeployableComposeProject, jobs: set[str]) -> list[str]:
    """Return the services that can be restarted: all but the jobs that have ended, and the idle ones."""
    return [
        name
        for name in project.services_in_dependency_order
        if name not in project.idle and not jobs.issuperset(project.containers_of(name))
    ]


def independent_groups(servers: Iterable[str], links: Sequence[CallGraphEdge]) -> list[tuple[str, ...]]:
    """Split servers into few groups in which no member calls another, so that each keeps its callers."""
    pairs = {frozenset((link.caller, link.callee)) for link in links}
    groups: list[list[str]] = []
    for server in servers:
        for group in groups:
            if not any(frozenset((server, member)) in pairs for member in group):
                group.append(server)
                break
        else:
            groups.append([server])
    return [tuple(sorted(group)) for group in groups]


def is_readable(link: CallGraphEdge) -> bool:
    """Return whether Shoal can read all calls of a link."""
    return all(traits_of(CallProtocol(protocol)).is_readable for protocol in link.protocols)


class _Planner:
    def __init__(
        self, project: DeployableComposeProject, baseline: FaultFreeBaseline, options: TryCommandOptions
    ) -> None:
        self._project, self._baseline, self._options = project, baseline, options
        self._running = running_services(project, baseline.jobs)
        self._testers, self._with_tests = baseline.testers, baseline.services_with_tests
        self.targets = [name for name in self._running if not options.services or name in options.services]
        self.links = [link for link in baseline.links if link.caller in (*self._running, *self._testers)]
        self._inner = [link for link in self.links if link.caller != TESTS and link.callee in self._running]
        self._writes_of_jobs = {
            site for worker in baseline.workers for site in baseline.writes_of_job(worker)
        }
        self._fetches = {(site.link, site.kind) for site in baseline.fetches}
        self.plan = Plan()

    def is_chosen(self, link: CallGraphEdge) -> bool:
        chosen = self._options.services
        return not chosen or link.caller in chosen or link.callee in chosen

    def is_caller(self, service: str) -> bool:
        return any(link.caller == service for link in self.links)

    def _add(self, method: Method, service: str, caller: str = "", site: CallSite | None = None) -> None:
        self.plan.experiments.append(Experiment(method, (service,), caller, site))

    def _leave_out(self, what: str, because: str) -> None:
        self.plan.not_tested.append(NotTested(what, because))

    def add_service(self, service: str) -> None:
        project = self._project
        inbound = [link for link in self._inner if link.callee == service]
        self._add(Method.KILL, service)
        if service in self._baseline.unreached:
            checks = "no test" if "" in self._baseline.tests else "no health check or request"
            self._leave_out(f"whether {service} works", f"Shoal saw {checks} cause a call or a job there")
        elif service in self._baseline.workers and service in self._with_tests:
            self._leave_out(f"a kill or stop of {service} during a job", TESTS_END_TOO)
        elif service in self._baseline.workers:
            self._add_jobs(service)
        elif any(site.is_blocking and site.link.caller == service for site in self._baseline.usual.sites):
            self._leave_out(
                f"whether {service} can lose a job", "Shoal cannot tell its jobs from its other calls"
            )
        if len(project.containers_of(service)) > 1:
            self._add(Method.KILL_REPLICA, service)
        if not all(is_readable(link) for link in inbound if link.is_used):
            self._add(Method.FREEZE, service)
        # Callers that keep no connection cannot tell these faults from a kill.
        if kept := [link for link in inbound if link.is_kept_open and self._can_notice_faults(link)]:
            if any(link.caller not in self._baseline.unreached for link in kept):
                self._add(Method.QUIET_RESTART, service)
            self._add(Method.REPEATED_RESTART, service)
            if any(project.node_of(service) in project.hosts_of(name) for name in project.idle):
                self._leave_out(f"the loss of the host of {service}", "the tests run there")
            else:
                self._add(Method.LOSE_HOST, service)
                self._leave_out(f"whether {service} keeps its data in a power failure", NO_DURABILITY)
        awaited = [
            site
            for site in self._baseline.usual.sites
            if site.link.caller == service and site.is_awaited and site.parent
        ]
        if awaited and service in self._with_tests:
            self._leave_out(f"a stop of {service} during a request", TESTS_END_TOO)
        elif awaited:
            self._add(Method.SHUTDOWN, service, site=min(awaited, key=lambda site: site.is_write))

    def _can_notice_faults(self, link: CallGraphEdge) -> bool:
        """Return False for a caller that only keeps a connection, which neither it nor a test uses."""
        return link.is_used or link.caller not in self._baseline.unreached

    def _add_jobs(self, worker: str) -> None:
        self._add(Method.KILL_DURING_JOB, worker)
        if any(not mark.is_received for mark in self._baseline.marks[worker]):  # a call ends the job
            self._add(Method.STOP_DURING_JOB, worker)
        for site in self._baseline.writes_of_job(worker):
            self._add(Method.KILL_AFTER_WRITE, site.link.callee, worker, site)

    def add_link(self, link: CallGraphEdge) -> None:
        calls = f"the calls from {link.caller} to {link.callee}"
        if not link.is_used:
            self._leave_out(calls, "the tests cause none")
            return
        sites = [site for site in self._baseline.usual.sites if site.link == (link.caller, link.callee)]
        if link.caller in self._testers and not (sites := self._sites_in_tests(link, sites)):
            return
        self._add_writes(link, [site for site in sites if site.is_write])
        self._add_unread_writes(link, [site for site in sites if site.is_write and not site.kind])
        self._add_reads_and_holds(link, sites)
        is_inside = link.caller in self._testers and link.callee in self._baseline.stores_of_tests
        if is_inside and any(site.is_write and not site.parent for site in sites):
            what = f"what the application inside the tests leaves half done in {link.callee}"
            self._leave_out(what, "Shoal sees no request for some of its writes")
        for_writes = [site for site in sites if site.serves_write]
        if is_inside and for_writes and not any(site.is_write for site in for_writes):
            what = f"the writes of the application inside the tests to {link.callee}"
            self._leave_out(what, "its requests commit none, as when the tests roll back a transaction")
        if link.caller == TESTS:
            if link.callee in self._baseline.stores_of_tests:
                what = f"the timeout of {TESTS} for connecting to {link.callee}"
                self._leave_out(what, "Shoal sees a connection of the tests only when it arrives")
            return
        self._add_first_reconnection(link, sites)
        for site in self._baseline.fetches:
            if site.link == (link.caller, link.callee):
                self._add(Method.LOSE_JOB, link.callee, link.caller, site)
        self._add_faults_of_packets(link, sites)
        if link.is_kept_open and link.caller not in self._baseline.unreached:
            self._add(Method.DROP_IDLE, link.callee, link.caller)

    def _sites_in_tests(self, link: CallGraphEdge, sites: Sequence[CallSite]) -> list[CallSite]:
        """Return the tests' own calls that can go wrong. A test that calls a front end only fails."""
        if link.callee in self._baseline.usual.fronts:
            return []
        own = [site for site in sites if not site.is_fixture or self._options.replayed is not None]
        has_timeline = bool(self._baseline.usual.runs[-1].timeline.tests)
        if len(own) < len(sites) and not (own and has_timeline):
            self._leave_out(
                f"the tests' own calls to {link.callee}",
                "Shoal takes them for fixtures, which prepare or check data",
            )
        is_application = link.callee in self._baseline.stores_of_tests
        return [site for site in own if is_application or site.is_write or not site.traits.is_web]

    def _add_faults_of_packets(self, link: CallGraphEdge, sites: Sequence[CallSite]) -> None:
        """Add the faults that choose their packets by container, and not by process."""
        is_asked_for = self._options.fail_on in ("hangs", "fails") or self._options.replayed is not None
        waiting = [site for site in sites if site.is_awaited or site.is_one_way or is_asked_for]
        methods = []
        if not (is_readable(link) and sites):
            methods += [Method.SLOW, Method.DROP]
            if link.ports:
                methods.append(Method.RESET)
            if link.ports and not (sites and all(site.is_one_way for site in sites)):
                methods.append(Method.LOSE_REPLIES)
        is_used_by_tests = any((other.caller, other.callee) == (TESTS, link.callee) for other in self.links)
        if (waiting or methods) and link.caller in self._with_tests and is_used_by_tests:
            faults = "delayed or dropped packets" if methods else "an unanswered connection"
            self._leave_out(
                f"{faults} from {link.caller} to {link.callee}",
                f"that would also hit the tests, which run in {link.caller}",
            )
            return
        if waiting:
            self._add(
                Method.HOLD_CONNECT, link.callee, link.caller, max(waiting, key=lambda site: site.is_awaited)
            )
        for method in methods:
            self._add(method, link.callee, link.caller)

    def _is_plain_client(self, link: CallGraphEdge) -> bool:
        return link.caller == TESTS and link.callee not in self._baseline.stores_of_tests

    def _add_writes(self, link: CallGraphEdge, writes: Sequence[CallSite]) -> None:
        usual, between = self._baseline.usual, f"from {link.caller} to {link.callee}"
        seen = {usual.key_of(call) for run in usual.runs for call in run.calls if call.is_write}
        sites_by_kind: dict[str, list[CallSite]] = {}
        for site in writes:
            sites_by_kind.setdefault(site.kind, []).append(site)
        seen -= {(site.link, site.kind) for site in usual.sites if site.is_fixture}
        seen |= {CallKey(site.link, site.kind) for site in writes if site.kind}
        for kind in sorted(kind for pair, kind in seen if pair == Link(link.caller, link.callee)):
            sites = sites_by_kind.get(kind, [])
            if not sites and (Link(link.caller, link.callee), kind) not in self._fetches:
                self._leave_out(f"{kind} {between}", "not every run of the tests causes it")
            for site in sites:
                if not site.is_blocking:
                    self._add(Method.LOSE_REPLY, link.callee, link.caller, site)
                if site.is_awaited or site is sites[0] or site in self._writes_of_jobs:
                    self._add(Method.LOSE_REQUEST, link.callee, link.caller, site)
                if site.traits.can_be_answered and not self._is_plain_client(link):
                    self._add(Method.ANSWER_503, link.callee, link.caller, site)

    def _add_unread_writes(self, link: CallGraphEdge, writes: Sequence[CallSite]) -> None:
        between = f"from {link.caller} to {link.callee}"
        if not all(traits_of(CallProtocol(protocol)).tells_writes for protocol in link.protocols):
            protocols = " or ".join(link.protocols).replace(CallProtocol.UNKNOWN, "their protocol")
            self._leave_out(
                f"what the calls {between} leave half done",
                f"Shoal cannot tell writes from reads in {protocols}",
            )
        for site in writes:
            method = Method.LOSE_SILENTLY if site.is_one_way else Method.LOSE_REPLY
            self._add(method, link.callee, link.caller, site)
            if site.is_awaited or site in self._writes_of_jobs:
                self._add(Method.LOSE_ONCE, link.callee, link.caller, site)

    def _add_first_reconnection(self, link: CallGraphEdge, sites: Sequence[CallSite]) -> None:
        """Break a session at the first read that follows a write."""
        after_write = itertools.dropwhile(lambda site: not site.is_write, sites)
        read = next((site for site in after_write if site.is_awaited and not site.is_write), None)
        if read and read.link in self._baseline.sessions and link.caller in self._running:
            self._add(Method.FIRST_RECONNECTION, link.callee, link.caller, read)

    def _add_failed_reads(self, link: CallGraphEdge, reads: Sequence[CallSite]) -> None:
        """Make each read fail, those for writes first. Of those that a proxy passes on, one is enough."""
        chosen = [*reads[:1], *(site for site in reads[1:] if site.kind != site.parent)]
        if link.caller in self._baseline.workers:
            chosen += [
                site for site in self._baseline.reads_of_job(link.caller) if site.link.callee == link.callee
            ]
        chosen.sort(key=lambda site: site.is_awaited and not site.serves_write)
        for site in chosen:
            method = Method.ANSWER_503 if site.traits.can_be_answered else Method.LOSE_REQUEST
            self._add(method, link.callee, link.caller, site)

    def _add_cut_replies(self, link: CallGraphEdge, reads: Sequence[CallSite]) -> None:
        """Cut the downloads that a write may store, and the largest of the others, which a cache may keep.

        Drivers of stores check the length of a reply. Not every HTTP client does.
        """
        downloads = [site for site in reads if site.traits.can_be_answered and not site.is_blocking]
        others = [
            site
            for site in downloads
            if site.reply_size and not site.serves_write and (site.link, site.kind) not in self._fetches
        ]
        others.sort(key=lambda site: site.reply_size)
        for site in [*(site for site in downloads if site.serves_write), *others[-1:]]:
            self._add(Method.CUT_REPLY, link.callee, link.caller, site)

    def _add_reads_and_holds(self, link: CallGraphEdge, sites: Sequence[CallSite]) -> None:
        awaited_first = sorted(sites, key=lambda site: not site.is_awaited)
        reads = [site for site in awaited_first if site.kind and not site.is_write]
        self._add_failed_reads(link, reads)
        self._add_cut_replies(link, reads)
        held: dict[tuple[str, bool], CallSite] = {}
        for site in awaited_first:
            if site.is_blocking and site.kind:
                fault = "held" if (site.link, site.kind) in self._fetches else "lost or held"
                what = f"a {fault} reply to {site.kind} from {link.caller} to {link.callee}"
                self._leave_out(what, "it waits by design")
            is_of_test = self._is_plain_client(link) and site.traits.is_web
            if not (site.is_blocking or is_of_test) and (site.kind or site.is_awaited):
                kind = "" if site.traits.has_one_timeout else site.kind
                held.setdefault((kind, site.is_write and bool(site.kind)), site)
        for site in held.values():
            self._add(Method.HOLD_REPLY, link.callee, link.caller, site)
        first = next((site for site in held.values() if site.is_awaited), None)
        if link.is_kept_open and first and not first.traits.replies_name_request:
            self._add(Method.LATE_REPLY, link.callee, link.caller, first)

    def add_groups(self) -> None:
        links = [link for link in self._inner if link.caller != link.callee]
        inbound = [link for link in self._inner if link.callee in self.targets]
        movable = []
        for service in dict.fromkeys(link.callee for link in inbound):
            networks = self._project.services_in_dependency_order[service].get("networks", {})
            if any(not (options or {}).get("ipv4_address") for options in networks.values()):
                movable.append(service)
            else:
                self._leave_out(f"a new address of {service}", "it has a fixed address, or none of its own")
        self._add_groups(Method.NEW_ADDRESS, movable)
        # A caller can give up only if it keeps a connection, or calls in the background.
        chosen = [link for link in links if self.is_chosen(link) and link.caller in self._running]
        for_jobs = {site.link for site in self._baseline.sites_only_for_jobs}
        of_jobs = {link.callee for link in chosen if (link.caller, link.callee) in for_jobs}
        connected = {
            link.callee
            for link in chosen
            if link.is_kept_open or (link.caller, link.callee) in self._baseline.connects_after_s
            if self._can_notice_faults(link)
        }
        self._add_groups(Method.LONG_OUTAGE, connected - of_jobs)
        self._add_groups(Method.LONG_OUTAGE, of_jobs)  # in an outage of the others, no job would reach them
        self._add_groups(Method.ABSENT_AT_START, {link.callee for link in chosen})

    def _add_groups(self, method: Method, servers: Collection[str]) -> None:
        leaves_first = sorted(servers, key=lambda name: (self.is_caller(name), name))
        # The tests say nothing about these, and must not seem to do so in the row of a group.
        apart = self._with_tests | self._baseline.unreached
        groups: list[tuple[str, ...]] = [(name,) for name in leaves_first if name in self._with_tests]
        for names in (set(servers) - apart, set(servers) & apart - self._with_tests):
            groups += independent_groups([name for name in leaves_first if name in names], self._inner)
        self.plan.experiments += [Experiment(method, group) for group in groups]

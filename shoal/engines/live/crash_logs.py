"""Detects crashes in the nodes of a live cluster from their logs, which survive when a node is killed."""

from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import datetime

from shoal.cluster.hosts.client import HostUnreachable
from shoal.cluster.hosts.host import Host, open_hosts
from shoal.cluster.record import Cluster, ClusterError, disk_full_message, load
from shoal.judge.verdict import Verdict
from shoal.node.edge.telemetry.log_lines import read
from shoal.node.model.gaps import EVENT, Gap, GapLog
from shoal.system.machine import timeouts
from shoal.testbed.crashes import NodeCrashCollector

REPLACED = "image.replaced"


class NodeCrashLogScanner:
    """Scans the logs of all nodes of a live cluster for crashes.

    Crashes that were logged earlier are ignored, unless ``is_new`` says that the cluster was started for the
    current run.
    """

    def __init__(self, cluster: Cluster, *, is_new: bool, hosts: Mapping[str, Host] | None = None) -> None:
        self._hosts = hosts or open_hosts(cluster)
        self._threads = ThreadPoolExecutor(len(self._hosts)) if cluster.is_remote else None
        """The run waits for each scan, so other machines are asked at the same time."""
        self._crashes = NodeCrashCollector()
        self._cluster, self._record_changed_ns = cluster, 0
        self._etcd_crashes_before = 0 if is_new else cluster.etcd_crashes
        self._unread = [entry.config.name for entry in cluster.nodes if entry.state == "elsewhere"]
        unread = ", ".join(self._unread)
        reason = f"{unread} were not checked for crashes: look for node.bug in the logs on their machines"
        self.unchecked = Verdict(undecided=(reason,) if self._unread else ())
        self.gaps = GapLog()
        """What the nodes have not done as they were asked, and their timeouts and full disks."""
        self.killed_during_sync: list[str] = []
        """The nodes killed with unfinished syncs, until a verdict reports them."""
        self._place = None if cluster.is_remote else cluster.directory.parent
        self.full_disk = ""
        """An error message if the cluster's disk was ever full, so that writes failed; otherwise ""."""
        self.stand_ins: dict[tuple[str, str], Gap] = {}
        """A gap for each (node, image) where a built-in image is used instead, even from earlier runs."""
        self.listeners: list[Callable[[Mapping[str, str]], None]] = []
        """Callbacks that get the fields of each new log record."""
        if not is_new:
            for node in self._hosts:
                for line in self._read_new_lines(node):
                    if REPLACED in line:
                        self._record_gap(node, read(line))
        self.gaps = GapLog()

    def scan_new_lines(self) -> None:
        """Scan the nodes' new log lines for crashes and timeouts.

        Lines are missed if a log is rotated twice between two calls.
        """
        self._record_crashes_of_etcd()
        if self._threads:
            logs = self._threads.map(self._read_new_lines, self._hosts)
        else:
            logs = map(self._read_new_lines, self._hosts)
        for (node, host), lines in zip(self._hosts.items(), list(logs), strict=True):
            for fields in map(read, lines):
                if fields["timestamp"]:  # otherwise it is plain output, not a log record
                    at = datetime.fromisoformat(fields["timestamp"]).timestamp() + host.clock.wall_offset_s()
                    self._crashes.record_event(at, node, fields["event"], fields)
                    self._record_gap(node, fields)
                    for listener in self.listeners:
                        listener(fields)

    def _record_crashes_of_etcd(self) -> None:
        """Record a gap if the supervisor has counted an etcd that no fault has killed."""
        with suppress(OSError, ClusterError):  # the cluster is being deleted
            changed_ns = self._cluster.record_path.stat().st_mtime_ns
            if changed_ns == self._record_changed_ns:
                return
            self._record_changed_ns, cluster = changed_ns, load(self._cluster.name)
            if cluster is not None and cluster.etcd_crashes > self._etcd_crashes_before:
                remedy = "check the machine's free memory and disk space, and run it again"
                self.gaps.record(Gap("trouble", "Shoal's own etcd has crashed", remedy))

    def _read_new_lines(self, node: str) -> list[str]:
        host, lines = self._hosts[node], []
        with suppress(HostUnreachable):  # recorded below, like every other call that has not reached the host
            lines = host.logs.read_new_lines()
            if host.logs.is_disk_full():
                self.full_disk = disk_full_message(self._place or node)
                self.gaps.record(Gap("trouble", self.full_disk))
        if host.failure and node not in self._unread:
            self.gaps.record(Gap("trouble", host.failure))
        return lines

    def _record_gap(self, node: str, fields: Mapping[str, str]) -> None:
        event = fields["event"]
        if event == EVENT:
            gap = Gap.from_event_fields(fields)
        elif event == "node.timed_out":
            gap = Gap("trouble", f"{node} has waited too long for {fields['waited_for']}", timeouts.REMEDY)
        elif event == "host.change_ineffective":  # a snapshot misses it if the host dies first
            gap = Gap("imitated", f"on {node}, {fields['change']}")
        elif event == "container.hit_limitation":
            gap = Gap("trouble", f"this machine has hindered {fields['name']}", fields["limitation"])
        elif event == REPLACED:
            self.stand_ins[node, fields["image"]] = gap = Gap(
                "imitated",
                f"{node} has a built-in image in the place of {fields['image']}, which was not pulled: "
                f"{fields['reason']}. Pull it again later. To choose built-in images, "
                "set SHOAL_NODE_INTERNET=false and no registry_mirror",
            )
        else:
            return
        self.gaps.record(gap)

    def verdict_for_new_crashes(self, start: float) -> Verdict:
        """Return a verdict with the node crashes that were logged since the previous call.

        ``start`` is the start of the run in time.monotonic(); crash times are relative to it.
        """
        self.scan_new_lines()
        busy = "{} lost its power before it had finished all syncs: run it again, with less load"
        unfinished, self.killed_during_sync = tuple(map(busy.format, self.killed_during_sync)), []
        return (
            self._crashes.pop_new_crashes_as_verdict(start) + self.unchecked + Verdict(undecided=unfinished)
        )

    def close(self) -> None:
        """Close the hosts."""
        for host in self._hosts.values():
            host.close()

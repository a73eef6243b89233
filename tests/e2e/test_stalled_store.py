"""Resting hosts call etcd rarely, and yet notice soon that it has stopped."""

import signal
import time
from pathlib import Path

import pytest

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.cluster.processes import send_signal
from shoal.system.machine import timeouts
from tests.support.waiting import wait_until

pytestmark = pytest.mark.long

NAME = "stalled"
NOTICE_S = 7
"""Twice the time that it takes. By themselves, the hosts would call etcd only after 30 seconds."""


def test_idle_hosts_notice_that_the_only_etcd_is_frozen(lab_home: Path) -> None:
    cluster = start(ClusterOptions(name=NAME, nodes=2), lambda _: None)

    def all_have_logged(event: str) -> bool:
        return all(event in node.config.log_path.read_text() for node in cluster.nodes)

    try:
        time.sleep(cluster.nodes[0].config.lease_s)  # until the last calls of the start are over
        assert send_signal(cluster.etcd[0], signal.SIGSTOP)
        deadline = timeouts.Deadline(NOTICE_S)
        wait_until(lambda: deadline.is_over() or all_have_logged("etcd has gone silent"))
        assert all_have_logged("etcd has gone silent")
        wait_until(lambda: all_have_logged("member.store_away"))
    finally:
        send_signal(cluster.etcd[0], signal.SIGCONT)
        delete(NAME)

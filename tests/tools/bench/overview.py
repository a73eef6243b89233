"""Chooses the rows that open docs/reference/benchmarks.md, by the question of a user that they answer."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Headline:
    """A row of a benchmark, described for a user. ``row`` is a part of the row's own text."""

    what: str
    benchmark: str
    row: str = ""
    peer: str = ""


QUESTIONS = {
    "How fast is the network?": (
        Headline("TCP between containers on two hosts", "tcp", "against VXLAN", "the kernel's VXLAN"),
        Headline("TCP under a delay of 1 ms", "tcp", "delay 1ms", "vde_plug, without a delay"),
        Headline("Redis requests between two hosts", "overhead", "veth pair", "a veth pair"),
        Headline("Redis requests under a delay of 0.1 ms", "requests", "delay", "Shoal, without a delay"),
    ),
    "How fast are experiments?": (
        Headline("time to start three hosts", "up", "ready"),
        Headline("time of `docker run --rm`", "containers"),
        Headline("time of `shoal try` on the example shop", "try-repaired", "whole command"),
        Headline("CPU time to simulate 16 seeds of a partition", "scenarios"),
        Headline("runs of three real etcd members in a CPU minute", "schedules", "as branches"),
        Headline("CPU time to check 102 histories of etcd", "judge-etcd", peer="Porcupine"),
        Headline(
            "CPU time to find the earliest violation in 6 key-value histories, as all commands do",
            "judge-every-key",
            peer="Porcupine, which stops at the first failing key",
        ),
    ),
    "How large can a cluster be?": (
        Headline("memory of three live hosts and etcd; the limit is 50 live hosts", "up", "memory"),
        Headline("CPU time to create 1,000 endpoints on four live hosts", "endpoints", "CPU time"),
        Headline("CPU time to start 1,000 simulated hosts", "hosts"),
        Headline("CPU time for a simulated second of updating 1,000 tasks on 50 hosts", "update"),
    ),
}

"""The parts of a node that the kernel of its host network works with."""

from dataclasses import dataclass

from ..chaos.fast_path_policy import FastPathPolicy
from ..chaos.underlay import FaultyUnderlay
from ..drivers.machine import HostNetworkHardware
from ..interfaces import Clock, Telemetry
from ..metering.meter import FlowMeter
from ..real_machine.publisher import LanPortPublisher
from .control import ControlPlaneCuts


@dataclass(frozen=True, slots=True)
class HostParts:
    """The parts of a node that the kernel of its host network works with. No fault skews ``clock``."""

    machine: HostNetworkHardware
    underlay: FaultyUnderlay
    outside: LanPortPublisher
    fast_path: FastPathPolicy
    cuts: ControlPlaneCuts
    clock: Clock
    telemetry: Telemetry
    ineffective_changes: list[str]
    """The sentences that the node's status shows."""
    meter: FlowMeter

"""Connects the gRPC services for operators to the parts of a live node that answer them."""

from ..agent import Agent
from ..rpc.v1.chaos_pb2_grpc import add_ChaosServiceServicer_to_server
from ..rpc.v1.inspection_pb2_grpc import add_InspectionServiceServicer_to_server
from ..rpc.v1.log_pb2_grpc import add_LogServiceServicer_to_server
from .grpc.chaos import ChaosService
from .grpc.inspection import InspectionService, LogService
from .grpc.server import Services
from .oci.runtime import CrunRuntime
from .sockets.underlay import UdpUnderlay
from .telemetry.call_reports import CallReportSender
from .telemetry.exporters import TelemetryExporter
from .telemetry.output_journal import ContainerOutputJournalWriter


def make_operator_services(
    agent: Agent,
    telemetry: TelemetryExporter,
    underlay: UdpUnderlay,
    journals: ContainerOutputJournalWriter,
    reports: CallReportSender,
    runtime: CrunRuntime,
) -> Services:
    """Return the services with which operators inspect the node, and inject faults."""
    clock, read_state = agent.deps.clock, agent.checker_state.read_state_and_store_records
    overrun, captures = lambda: underlay.kernel_drop_count, agent.captures
    return {
        add_ChaosServiceServicer_to_server: ChaosService(
            agent.faults,
            clock,
            telemetry,
            agent.container_records.all_newest_first,
            reports.connect_to_new_followers,
            agent.site.change_links,
            agent.recorder,
        ),
        add_InspectionServiceServicer_to_server: InspectionService(
            agent.status,
            read_state,
            agent.faults,
            clock,
            overrun,
            captures,
            agent.overview.read,
            runtime.fast_path_status,
            telemetry.describe_broker_problem,
            agent.steps,
        ),
        add_LogServiceServicer_to_server: LogService(
            telemetry.log, agent.telemetry, journals.flush_printed_output
        ),
    }

"""Sets up a host's egress to the internet and the real machine, as far as its settings allow."""

import random

from ..config import NodeConfig
from ..containers.host_names import HostDnsSettings
from ..drivers.machine import HostNetworkHardware
from ..interfaces import InternetConnector
from ..stack.sandbox import Sandbox
from ..tasks import TaskScope
from .gateway import Gateway
from .notices import SIMULATED, SWITCHED_OFF, NoInternetNotifier
from .uplink import NAME, LanUplink


def set_up_internet_access(
    config: NodeConfig,
    internet: InternetConnector | None,
    machine: HostNetworkHardware,
    uplink: LanUplink,
    notices: NoInternetNotifier,
    tasks: TaskScope,
) -> HostDnsSettings:
    """Give a host access to the internet and to ports of the real machine, if its settings allow it.

    Access goes through a gateway that this function attaches to the LAN. Return the host's DNS settings.
    """
    notices.reason = SWITCHED_OFF if internet else SIMULATED
    machine.firewall.offline = None if internet and config.internet else notices.report_refused_packet
    if internet is None or not (config.internet or config.host_ports):
        return HostDnsSettings(refused=notices.report_refused_dns_lookup)
    # Not the node's rng: the real internet must not change the ids that follow from a seed.
    sandbox = Sandbox(NAME, machine.host.clock, random.SystemRandom(), machine.switchboard.counters)
    Gateway(
        config, machine, sandbox, uplink, internet, tasks
    ).report_machine_access_refused = notices.report_machine_access_refused
    return HostDnsSettings(
        config.lan_gateway, config.internet, bool(config.host_ports), notices.report_refused_dns_lookup
    )

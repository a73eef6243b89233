"""Parses the sysctls of an endpoint's interface (moby: libnetwork/osl/interface_linux.go, setSysctls).

For a real container, the kernel validates the names and values. For an emulated container, the sysctls have
no effect, but this module validates them against Linux's list (Documentation/networking/ip-sysctl.rst).
"""

import re

from ..errors import Failed
from ..model.container import ContainerSpec
from ..model.network import EndpointSpec
from .validate_endpoint import SYSCTLS_OPTION

_IPV4 = """
    accept_local accept_redirects accept_source_route arp_accept arp_announce arp_evict_nocarrier arp_filter
    arp_ignore arp_notify bc_forwarding bootp_relay disable_policy disable_xfrm drop_gratuitous_arp
    drop_unicast_in_l2_multicast force_igmp_version forwarding igmpv2_unsolicited_report_interval
    igmpv3_unsolicited_report_interval ignore_routes_with_linkdown log_martians mc_forwarding medium_id
    promote_secondaries proxy_arp proxy_arp_pvlan route_localnet rp_filter secure_redirects send_redirects
    shared_media src_valid_mark tag
"""
_IPV6 = """
    accept_dad accept_ra accept_ra_defrtr accept_ra_from_local accept_ra_min_hop_limit accept_ra_min_lft
    accept_ra_mtu accept_ra_pinfo accept_ra_rt_info_max_plen accept_ra_rt_info_min_plen accept_ra_rtr_pref
    accept_redirects accept_source_route accept_untracked_na addr_gen_mode autoconf dad_transmits
    disable_ipv6 disable_policy drop_unicast_in_l2_multicast drop_unsolicited_na enhanced_dad
    force_forwarding force_mld_version force_tllao forwarding hop_limit ignore_routes_with_linkdown
    ioam6_enabled ioam6_id ioam6_id_wide keep_addr_on_down max_addresses max_desync_factor
    mldv1_unsolicited_report_interval mldv2_unsolicited_report_interval mtu ndisc_evict_nocarrier
    ndisc_notify ndisc_tclass optimistic_dad proxy_ndp ra_defrtr_metric ra_honor_pio_life ra_honor_pio_pflag
    regen_max_retry regen_min_advance router_probe_interval router_solicitation_delay
    router_solicitation_interval router_solicitation_max_interval router_solicitations rpl_seg_enabled
    seg6_enabled stable_secret suppress_frag_ndisc temp_prefered_lft temp_valid_lft use_oif_addrs_only
    use_optimistic use_tempaddr
"""
_NEIGHBORS = """
    anycast_delay app_solicit base_reachable_time base_reachable_time_ms delay_first_probe_time
    gc_stale_time interval_probe_time_ms locktime mcast_resolicit mcast_solicit proxy_delay proxy_qlen
    retrans_time retrans_time_ms ucast_solicit unres_qlen unres_qlen_bytes
"""
_KNOWN = {
    "net.ipv4.conf": _IPV4.split(),
    "net.ipv6.conf": _IPV6.split(),
    "net.ipv4.neigh": _NEIGHBORS.split(),
    "net.ipv6.neigh": _NEIGHBORS.split(),
}


def sysctls_of(spec: EndpointSpec, interface: str, *, emulated: bool) -> dict[str, str]:
    """Parse an endpoint's sysctls into a map from /proc/sys path to value.

    Raises Failed if one is invalid.
    """
    found = {}
    for text in filter(None, spec.driver_options.get(SYSCTLS_OPTION, "").split(",")):
        name, has_value, value = text.partition("=")
        if not has_value:
            raise Failed(f"expected sysctl '{text}' to have format name=value")
        parts = name.split(".")
        if len(parts) != 5:
            raise Failed(f"expected sysctl '{text}' to have format net.X.Y.IFNAME.Z")
        path = "/".join(("/proc/sys", *parts[:3], interface, parts[4]))
        is_unknown = emulated and parts[4] not in _KNOWN.get(".".join(parts[:3]), ())
        if is_unknown or parts[0] != "net" or "/" in name:
            raise Failed(f"{path} is not a sysctl file")
        if emulated and parts[4] != "stable_secret" and not re.fullmatch("-?[0-9]+", value):
            raise Failed(f"unable to write to '{path}': write {path}: invalid argument")
        found[path] = value
    return found


def disables_ipv6(spec: EndpointSpec) -> bool:
    """Return whether an endpoint's sysctls disable IPv6 on its interface."""
    texts = spec.driver_options.get(SYSCTLS_OPTION, "").lower().split(",")
    values = dict(text.partition("=")[::2] for text in texts)
    return values.get("net.ipv6.conf.ifname.disable_ipv6", "0") != "0"


def sysctls_allow_ipv6(container: ContainerSpec) -> bool:
    """Return whether a container's `--sysctl` options leave IPv6 enabled on its loopback interface.

    Docker uses the same test to decide whether a container supports IPv6.
    """
    values = container.host_config.get("Sysctls") or {}
    return all(values.get(f"net.ipv6.conf.{name}.disable_ipv6", "0") == "0" for name in ("all", "lo"))

"""Names every reason for which a frame is dropped. counters.py counts them."""

from enum import StrEnum


class DropReason(StrEnum):
    """Names a reason for a drop. Its value is the name that users and tools see."""

    # on its way into a node
    MALFORMED_VXLAN = "malformed_vxlan"
    UNKNOWN_VNI = "unknown_vni"
    UNKNOWN_VLAN = "unknown_vlan"
    NOT_A_PEER = "not_a_peer"
    NOT_ENCRYPTED = "not_encrypted"
    ESP_UNKNOWN_KEY = "esp_unknown_key"
    ESP_DAMAGED = "esp_damaged"
    NO_KEY = "no_key"
    # on a segment
    MALFORMED_FRAME = "malformed_frame"
    NO_FORWARDING_ENTRY = "no_forwarding_entry"
    NO_SUCH_NEIGHBOR = "no_such_neighbor"
    NO_RECEIVER = "no_receiver"
    LINK_LOCAL = "link_local"
    HAIRPIN = "hairpin"
    PORT_DOWN = "port_down"
    PORT_ISOLATED = "port_isolated"
    MACVLAN_PARENT = "macvlan_parent"
    IPVLAN_PARENT = "ipvlan_parent"
    IPVLAN_L3 = "ipvlan_l3"
    FRAME_TOO_BIG = "frame_too_big"
    WORK_LIST_FULL = "work_list_full"
    CONTAINER_FAULT = "container_fault"
    # on its way out of a node
    UNDERLAY_REFUSED = "underlay_refused"
    UNDERLAY_FAULT = "underlay_fault"
    UNDERLAY_FULL = "underlay_full"
    # on a link between sites
    LINK_LOSS = "link_loss"
    LINK_QUEUE_FULL = "link_queue_full"
    LINK_MTU = "link_mtu"
    # in a sandbox's stack
    MALFORMED_PACKET = "malformed_packet"
    NOT_FOR_ME = "not_for_me"
    NO_ROUTE = "no_route"
    TTL_EXCEEDED = "ttl_exceeded"
    NEIGHBOR_UNREACHABLE = "neighbor_unreachable"
    NEIGHBOR_QUEUE_FULL = "neighbor_queue_full"
    NEEDS_FRAGMENTATION = "needs_fragmentation"
    REASSEMBLY_FAILED = "reassembly_failed"
    NO_LISTENER = "no_listener"
    NO_CONNECTION = "no_connection"
    SOCKET_QUEUE_FULL = "socket_queue_full"
    BACKLOG_FULL = "backlog_full"
    LOOPBACK_FULL = "loopback_full"
    UNKNOWN_PROTOCOL = "unknown_protocol"
    MARTIAN = "martian"
    # at the interface of a real container
    INTERFACE_REFUSED = "interface_refused"
    INTERFACE_OVERRUN = "interface_overrun"
    # in the delay line of the fast path
    DELAY_LINE_FULL = "delay_line_full"
    # by the rules of a host between its networks
    FORWARDING_OFF = "forwarding_off"
    ISOLATED_NETWORKS = "isolated_networks"
    INTERNAL_NETWORK = "internal_network"
    NOT_PUBLISHED = "not_published"
    TRANSLATION_FULL = "translation_full"
    PORT_CLOSED = "port_closed"
    HOST_FIREWALL = "host_firewall"
    # on its way to the internet
    NO_INTERNET = "no_internet"
    REAL_MACHINE = "real_machine"
    INTERNET_REFUSED = "internet_refused"
    # at the balancer of a network
    NO_BACK_END = "no_back_end"
    # at the name server of a sandbox
    QUESTION_LOST = "question_lost"

    @property
    def plain_description(self) -> str:
        """The reason in plain words, for users who do not know Shoal's names for drops."""
        return _WORDS.get(self) or self.value.replace("_", " ")


_WORDS = {
    DropReason.UNDERLAY_FAULT: "fault between hosts",
    DropReason.CONTAINER_FAULT: "fault at a container",
    DropReason.QUESTION_LOST: "fault of DNS",
    DropReason.PORT_DOWN: "link down",
    DropReason.UNDERLAY_REFUSED: "refused by the host",
    DropReason.UNDERLAY_FULL: "send buffer full",
    DropReason.LINK_LOSS: "loss between sites",
    DropReason.LINK_QUEUE_FULL: "full link between sites",
    DropReason.LINK_MTU: "too long for the link between sites",
}


SWITCHBOARD_DROPS: tuple[DropReason, ...] = (
    DropReason.MALFORMED_VXLAN,
    DropReason.UNKNOWN_VNI,
    DropReason.UNKNOWN_VLAN,
    DropReason.NOT_A_PEER,
    DropReason.NOT_ENCRYPTED,
    DropReason.ESP_UNKNOWN_KEY,
    DropReason.ESP_DAMAGED,
    DropReason.NO_KEY,
    DropReason.MALFORMED_FRAME,
    DropReason.NO_FORWARDING_ENTRY,
    DropReason.NO_SUCH_NEIGHBOR,
    DropReason.NO_RECEIVER,
    DropReason.LINK_LOCAL,
    DropReason.HAIRPIN,
    DropReason.PORT_DOWN,
    DropReason.PORT_ISOLATED,
    DropReason.MACVLAN_PARENT,
    DropReason.IPVLAN_PARENT,
    DropReason.IPVLAN_L3,
    DropReason.FRAME_TOO_BIG,
    DropReason.WORK_LIST_FULL,
    DropReason.CONTAINER_FAULT,
    DropReason.UNDERLAY_REFUSED,
)
"""The drops that the switchboard makes: "dropped on the way" in the equation in counters.py."""

LINK_DROPS = (DropReason.LINK_LOSS, DropReason.LINK_QUEUE_FULL, DropReason.LINK_MTU)
"""The drops that belong to a cluster's topology. They are no sign of a fault."""

EXPLANATIONS: dict[DropReason, str] = {
    DropReason.MALFORMED_VXLAN: "a datagram that is not VXLAN arrived on the data port",
    DropReason.UNKNOWN_VNI: "a frame arrived for a network that has no endpoint on this host",
    DropReason.UNKNOWN_VLAN: "a frame arrived for a VLAN in which this host has no interface",
    DropReason.NOT_A_PEER: "a frame arrived from an address that is not a peer of its network",
    DropReason.NOT_ENCRYPTED: "a clear frame arrived for an encrypted network",
    DropReason.ESP_UNKNOWN_KEY: (
        "an ESP packet arrived under a key that this host lacks: the keys are out of step"
    ),
    DropReason.ESP_DAMAGED: "an ESP packet is too short, or was changed on its way",
    DropReason.NO_KEY: "this host has no keys for encrypted networks",
    DropReason.MALFORMED_FRAME: "a frame that is too short or has an impossible source, or malformed ARP",
    DropReason.NO_FORWARDING_ENTRY: "the destination MAC address is unknown, and the segment does not flood",
    DropReason.NO_SUCH_NEIGHBOR: "an ARP request for an address that no endpoint has",
    DropReason.NO_RECEIVER: "a broadcast on a segment that has no other port",
    DropReason.LINK_LOCAL: "a frame for a group that no bridge forwards, such as that of LLDP or LACP",
    DropReason.HAIRPIN: "it would have left through the port at which it arrived",
    DropReason.PORT_DOWN: "its port is unplugged, or its link is down",
    DropReason.PORT_ISOLATED: "its network forbids traffic between containers",
    DropReason.MACVLAN_PARENT: "a host and its own macvlan containers cannot reach each other",
    DropReason.IPVLAN_PARENT: "a host and its own ipvlan containers cannot reach each other",
    DropReason.IPVLAN_L3: "an ipvlan network in mode l3 carries no broadcast, multicast or ARP",
    DropReason.FRAME_TOO_BIG: "it is larger than the network's MTU allows",
    DropReason.WORK_LIST_FULL: "too many replies at once inside one host",
    DropReason.CONTAINER_FAULT: "an injected fault of a container dropped it",
    DropReason.UNDERLAY_REFUSED: (
        "the underlay refused the datagram: its send buffer is full, or there is no route"
    ),
    DropReason.UNDERLAY_FAULT: "an injected fault dropped it",
    DropReason.UNDERLAY_FULL: "the underlay's send buffer was full when its batch was sent",
    DropReason.LINK_LOSS: "the link between two sites lost it, at the rate that the topology gives",
    DropReason.LINK_QUEUE_FULL: "the link between two sites was busy, and its queue was full",
    DropReason.LINK_MTU: "it is longer than the MTU of the link between two sites",
    DropReason.MALFORMED_PACKET: "a packet whose lengths or checksums are wrong",
    DropReason.NOT_FOR_ME: "a frame for another MAC address",
    DropReason.NO_ROUTE: "there is no route to its destination",
    DropReason.TTL_EXCEEDED: "its TTL expired: it passed too many routers",
    DropReason.NEIGHBOR_UNREACHABLE: "the next hop did not answer ARP or neighbour discovery",
    DropReason.NEIGHBOR_QUEUE_FULL: "too many packets are queued for the next hop's MAC address",
    DropReason.NEEDS_FRAGMENTATION: (
        "it exceeds the next link's MTU, and is IPv6 or has the Don't Fragment flag"
    ),
    DropReason.REASSEMBLY_FAILED: "its other fragments did not arrive, or do not fit",
    DropReason.NO_LISTENER: "no program listens there",
    DropReason.NO_CONNECTION: "its connection no longer exists, as after a cancelled download",
    DropReason.SOCKET_QUEUE_FULL: "the socket's receive queue is full: the program does not read",
    DropReason.BACKLOG_FULL: "the listen backlog is full: the program accepts connections too slowly",
    DropReason.LOOPBACK_FULL: "too many packets at once from a sandbox to itself",
    DropReason.UNKNOWN_PROTOCOL: "a protocol or a VLAN that the stack of a host or a stub does not have",
    DropReason.MARTIAN: "a packet with an address that cannot come from there",
    DropReason.INTERFACE_REFUSED: "the interface of a real container refused it: it is full or down",
    DropReason.INTERFACE_OVERRUN: "a real container sent more at once than its host could read",
    DropReason.DELAY_LINE_FULL: (
        "more packets came at once than the kernel could delay: raise net.core.rmem_max"
    ),
    DropReason.FORWARDING_OFF: "a packet for another host, and this sandbox has IP forwarding off",
    DropReason.ISOLATED_NETWORKS: "networks of one host are isolated from each other",
    DropReason.INTERNAL_NETWORK: "the network is internal: nothing leaves it or comes in",
    DropReason.NOT_PUBLISHED: "from outside straight to a container, past the ports that it publishes",
    DropReason.TRANSLATION_FULL: "the host has no free port or NAT entry for one more connection",
    DropReason.PORT_CLOSED: "it came to a published port that was closed",
    DropReason.HOST_FIREWALL: "a rule, route or qdisc from a container on the host network dropped it",
    DropReason.NO_INTERNET: (
        "this cluster has no internet: it is simulated, or was started with --no-internet"
    ),
    DropReason.REAL_MACHINE: (
        "it was for the real machine, at a port that `shoal up --host-port` has not named"
    ),
    DropReason.INTERNET_REFUSED: "the real machine could not reach its destination",
    DropReason.NO_BACK_END: "no task of the service takes new connections",
    DropReason.QUESTION_LOST: "an injected fault dropped a DNS query of a container",
}
"""Explains each reason to users, in one line."""

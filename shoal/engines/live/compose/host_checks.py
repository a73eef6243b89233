"""Checks that a host gives a Compose project the images and the addresses that it asks for."""

from collections.abc import Callable

from shoal.docker import api
from shoal.docker.compose.names import Model
from shoal.docker.compose.networks import subnets_of, subnets_overlap
from shoal.docker.deployment.tracker import DockerClient
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.model.network import GATEWAY_BRIDGE
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.testbed.interface import Unsupported


async def reject_substituted_image(testbed: LiveTestbed, docker: DockerClient, name: str, node: str) -> None:
    """Check that a container runs the image that its Compose file asks for.

    When a registry fails, a node may substitute one of Shoal's built-in images. Raises Unsupported if
    that has happened to this container.
    """
    logs = testbed.crash_logs
    logs.scan_new_lines()
    if logs.stand_ins and (shown := await docker.try_inspect(name)):
        gap = logs.stand_ins.get((node, str(parse_image_reference(shown.config.image))))
        if gap and shown.image_id in catalogue.built_in_image_records():
            raise Unsupported(str(gap))


async def warn_if_subnets_overlap_gwbridge(
    testbed: LiveTestbed, model: Model, node: str, warn: Callable[[str], None]
) -> None:
    """Warn if a subnet of the Compose project overlaps the node's docker_gwbridge network.

    Containers on overlay networks reach the outside through that bridge, so packets could be misrouted.
    """
    bridge = await api.try_send(testbed, node, api.networks.inspect(GATEWAY_BRIDGE))
    if bridge and bridge.ipam.config:
        gateway = bridge.ipam.config[0].gateway
        for subnet in subnets_of(model):
            if subnets_overlap(subnet, gateway):
                warn(
                    f"the subnet {subnet} overlaps {GATEWAY_BRIDGE} of this cluster, so packets can take "
                    "the wrong way. Without --name, Shoal starts a cluster with other addresses"
                )

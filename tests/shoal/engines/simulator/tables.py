"""All that a node keeps of addresses, ports, endpoints and sandboxes, for comparing before and after."""

from shoal.node.agent import Agent

Tables = dict[str, object]


def tables(agent: Agent) -> Tables:
    """What must be as it was when something has failed, or was undone."""
    views = {scope: cache.view for scope, cache in agent.caches.items()}
    bodies = agent.instances.by_id
    host = agent.host
    return {
        "networks": {scope: sorted(view.networks) for scope, view in views.items()},
        "addresses": {
            (scope, network): dict(view.allocated_addresses(network))
            for scope, view in views.items()
            for network in view.networks
        },
        "endpoints": sorted(e.id for view in views.values() for e in view.all_endpoints()),
        "in use": sorted(agent.endpoints.in_use),
        "containers": sorted(
            (c.id, c.state.status, sorted(c.networks)) for c in agent.container_records.all_newest_first()
        ),
        "sandboxes": sorted(
            identity for identity, body in bodies.items() if body.running_sandbox is not None
        ),
        "programs": sorted(identity for identity, body in bodies.items() if body.is_running),
        "waiting": sorted(identity for identity, body in bodies.items() if body.waiting),
        "listeners of events": agent.events.listeners,
        "segments": {name: len(s.bridge.ports) for name, s in agent.switchboard.segments.items()},
        "host's interfaces": sorted(row.name for row in host.describe_network_namespace().interfaces),
        "host's ports": sorted(str(listener.local) for listener in host.stack.tcp.table.sorted_listeners()),
        "published": sorted(agent.machine.firewall._published),
    }

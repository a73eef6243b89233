"""Does with a script's calls what a scenario file says, so that one list of cases serves all front ends."""

from shoal.scenario.files.load import parse
from shoal.scenario.files.located_yaml import parse_yaml


def options_of(text):
    """Return the arguments of shoal.simulated, and of the marker of a test."""
    scenario = parse(text)
    return {"nodes": scenario.nodes, "recovery": float(scenario.recovery)}


def perform(swarm, text):
    scenario, (fields, _) = parse(text), parse_yaml(text, "way")
    for name, network in fields.get("networks", {}).items():
        swarm.create_network(name, **network)
    for name, container in fields.get("containers", {}).items():
        swarm.run(name, *container.pop("command", ()), **container)
    for rule in fields.get("judge", ()):
        swarm.judge(**rule)
    for name, watch in fields.get("watch", {}).items():
        swarm.watch(name, **watch)
    workloads = []
    for traffic in fields.get("traffic", ()):
        if "model" in traffic:
            workloads.append(swarm.workload(traffic.pop("model"), traffic.pop("from"), **traffic))
        else:
            swarm.traffic(traffic.pop("from"), **traffic)
    start = swarm.now
    for step, written in zip(scenario.timeline, fields.get("timeline", ()), strict=True):
        swarm.sleep(start + step.at - swarm.now)
        del written["at"]
        swarm.do(written.pop("do"), **written)
    swarm.sleep(start + scenario.lasts - swarm.now)
    if any("for" in step for step in fields.get("timeline", ())):
        swarm.wait_until(lambda: all(fault.ended is not None for fault in swarm.faults))
    for workload in workloads:
        workload.finish().verdict.require()

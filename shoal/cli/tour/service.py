"""A part of the tour: a service whose published port is open on every host."""

from shoal.cli.tour.guide import Tour
from shoal.cli.tour.ports import fetch_body_or_error_text
from shoal.docker import api

PORT = 18081
REPLICAS = 3


def show_routing_mesh(tour: Tour) -> None:
    """Show that the routing mesh balances requests to one host over the tasks on all hosts."""
    assert tour.cluster is not None
    address = tour.cluster.node_by_name("node-2").config.underlay_address
    tour.print_title(
        "A service runs on all hosts, and the routing mesh balances requests over its tasks",
        f"node-1 $ docker service create --name hello --replicas {REPLICAS} -p {PORT}:80 nginx",
        f"$ curl {address}:{PORT}    # again and again",
    )
    engine = tour.engine_client("node-1")
    spec = {
        "Name": "hello",
        "Mode": {"Replicated": {"Replicas": REPLICAS}},
        "TaskTemplate": {"ContainerSpec": {"Image": "nginx"}},
        "EndpointSpec": {"Ports": [{"TargetPort": 80, "PublishedPort": PORT}]},
    }
    engine.send(api.services.create(spec))
    servers: set[str] = set()

    def have_all_replicas_answered() -> bool:
        first = fetch_body_or_error_text(f"http://{address}:{PORT}/").partition("\n")[0]
        if first.startswith("Server name") and first not in servers:
            servers.add(first)
            tour.print_output(first)
        return len(servers) == REPLICAS

    took = tour.wait_until(have_all_replicas_answered)
    tour.report_check_result("tasks on three hosts have answered at the address of node-2", took is not None)
    engine.send(api.services.remove("hello"))

"""A part of the tour: a published port, and address translation."""

from http.client import HTTPException
from urllib.request import ProxyHandler, build_opener

from shoal.cli.tour.guide import Tour
from shoal.docker import api
from shoal.system.machine import timeouts

PORT = 18080
TIMEOUT_S = 5.0


def show_published_port(tour: Tour) -> None:
    """Demonstrate that a published port is reachable from this machine, and that hosts apply source NAT."""
    assert tour.cluster is not None
    host = tour.cluster.node_by_name("node-1").config
    lan = host.lan_address.partition("/")[0]
    tour.print_title(
        "A published port is open on your own machine, too",
        f"node-1 $ docker run -d --name site -p {PORT}:80 nginx",
        f"$ curl {host.underlay_address}:{PORT}",
    )
    engine = tour.engine_client("node-1")
    identity = engine.create_container("nginx", [], network="bridge", name="site", ports={PORT: 80})
    engine.send(api.containers.start(identity))
    url = f"http://{host.underlay_address}:{PORT}/"
    _, page = tour.retry_until_success(
        lambda: (0, fetch_body_or_error_text(url)), "Server name"
    )  # the server has just started
    tour.print_output(page, "^Server address")
    tour.report_check_result("your machine reads a page from a container", "Server name" in page)
    shown = engine.send(api.containers.inspect(identity)).network_settings.ports["80/tcp"]
    tour.report_check_result(
        "docker inspect shows the port", any(bound.host_port == str(PORT) for bound in shown or ())
    )
    tour.print_command(f"node-2 $ docker run --rm alpine ping -c 1 {lan}")
    _, text = tour.retry_until_success(
        lambda: tour.engine_client("node-2").run_container("alpine", ["ping", "-c", "1", lan])
    )
    tour.print_output(text, "ttl=")
    tour.report_check_result("a container reaches other hosts; its own host is the router", "ttl=63" in text)
    tour.print_command(f"node-2 $ docker run --rm alpine wget -qO- http://{lan}:{PORT}")
    _, seen = tour.retry_until_success(
        lambda: tour.engine_client("node-2").run_container("alpine", ["wget", "-qO-", f"http://{lan}:{PORT}"])
    )
    tour.print_output(seen.partition("\n\n")[0], "^Client address")
    other = tour.cluster.node_by_name("node-2").config.lan_address.partition("/")[0]
    tour.report_check_result(
        "the server sees the address of the other host, not of its container",
        f"Client address: {other}:" in seen,
    )


def fetch_body_or_error_text(url: str) -> str:
    """Fetch a URL, and return the text for the tour to display: the response body, or the error message."""
    direct = build_opener(ProxyHandler({}))  # urllib would send even a request for 127.0.0.2 to http_proxy
    try:
        with direct.open(url, timeout=TIMEOUT_S * timeouts.timeout_scale_factor()) as answer:
            return str(answer.read().decode())
    except (OSError, HTTPException) as error:
        return str(error)

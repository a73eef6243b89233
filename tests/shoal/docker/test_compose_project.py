"""How a Compose project is spread over hosts."""

import random
from typing import Any

import pytest

from shoal.docker.compose.placement import spread_services
from shoal.docker.compose.project import DeployableComposeProject
from shoal.scenario.files.load import parse
from shoal.scenario.schema.descriptions import describe_step


def project(place: dict[str, str], **services: dict[str, Any]) -> DeployableComposeProject:
    joined = {name: {"networks": {"default": None}, **service} for name, service in services.items()}
    return DeployableComposeProject({"name": "shop", "services": joined, "networks": {"default": {}}}, place)


def problems(compose_project: DeployableComposeProject) -> list[str]:
    return [text for _, text in compose_project.find_scenario_errors(parse("title: t\nnodes: 3"))]


@pytest.mark.parametrize(
    ("key", "value"), [("network_mode", "service:db"), ("pid", "service:db"), ("volumes_from", ["db:ro"])]
)
def test_partners_must_share_a_host(key: str, value: object) -> None:
    assert problems(project({}, db={}, side={key: value})) == []
    apart = project({"db": "node-2"}, db={}, side={key: value})
    assert problems(apart) == [f"side names db in {key}: put them on one host"]


def test_a_host_builds_only_what_it_needs() -> None:
    shop = project(
        {"worker": "node-2", "db": "node-3"},
        web={"build": {}},
        base={"build": {}},
        worker={"image": "shop-web:latest"},
        db={"image": "postgres"},
    )
    assert [shop.services_to_build_on_host(f"node-{n}", {}) for n in (1, 2, 3)] == [
        ["web", "base"],
        ["web"],
        [],
    ]
    assert shop.services_to_build_on_host("node-2", {"web": "FROM shop-base AS a\nFROM shop-web"}) == [
        "base",
        "web",
    ]


def test_a_built_image_keeps_its_name_and_asks_for_no_cache() -> None:
    web = project({}, web={"build": {"context": ".", "cache_from": ["x/y"]}}).compose_file_for_hosts()[
        "services"
    ]["web"]
    assert (web["image"], web["build"]) == ("shop-web", {"context": "."})


def test_links_become_aliases() -> None:
    shop = project({}, db={"container_name": "known"}, web={"links": ["db", "db:database"]})
    services = shop.compose_file_for_hosts()["services"]
    assert "links" not in services["web"]
    assert services["db"]["networks"] == {"default": {"aliases": ["database", "known"]}}


def test_a_link_with_two_meanings_is_refused() -> None:
    shop = project({}, a={}, b={}, x={"links": ["a:db"]}, y={"links": ["b:db"]})
    assert problems(shop) == ['"db" means both a and b: give the link another name']


def placement(*constraints: str, **more: Any) -> dict[str, Any]:
    return {"deploy": {"replicas": 2, "placement": {"constraints": list(constraints), **more}}}


@pytest.mark.parametrize(
    ("constraints", "host"),
    [
        (["node.hostname==node-2"], "node-2"),
        (["node.Hostname == NODE-3", "node.platform.os==linux"], "node-3"),
        (["node.hostname!=node-1", "node.hostname != node-2"], "node-3"),
        (["node.platform.os!=windows"], "node-1"),
    ],
)
def test_constraints_choose_the_host(constraints: list[str], host: str) -> None:
    shop = project({}, web=placement(*constraints))
    assert problems(shop) == []
    assert [container.on for container in shop.containers_of("web").values()] == [host, host]
    assert shop.compose_file_for_hosts()["services"]["web"]["deploy"] == {"replicas": 2}


@pytest.mark.parametrize(
    ("place", "service", "reason"),
    [
        ({}, placement("node.hostname==node-7"), "no host of this scenario meets"),
        ({}, placement("node.platform.os==windows"), "no host of this scenario meets"),
        (
            {"web": "node-3"},
            placement("node.hostname==node-2"),
            "node-3 does not meet deploy.placement of web",
        ),
        ({}, placement("node.labels.disk==ssd"), "as in place: {web: node-1}"),
        ({}, placement("node.role==worker"), "has node.role==worker in deploy.placement"),
        ({}, placement("node.hostname==db.example"), "has node.hostname==db.example in deploy.placement"),
        ({"web": "node-2"}, placement("nonsense"), "constraint expected one operator"),
        ({"web": "node-2"}, placement(max_replicas_per_node=1), "max_replicas_per_node 1, but 2 would run"),
        ({"web-2": "node-1"}, placement(max_replicas_per_node=1), "max_replicas_per_node 1, but 2 would run"),
        ({"web-2": "node-1"}, placement("node.hostname!=node-1"), "node-1 does not meet"),
        ({"web-3": "node-1"}, placement(), 'no service "web-3": the project has web, web-2'),
        ({"web-2": ("node-1", "node-2")}, placement(), "name one host for web-2"),
        ({"web": ()}, placement(), "name a host for web"),
        ({"web": ("node-1", "node-4")}, placement(), 'there is no host "node-4"'),
        ({"web": ("node-1", "node-2", "node-3")}, placement(), "place has 3 hosts for web"),
        ({"web": "node-2"}, {"deploy": {"mode": "global"}}, "deploy.mode global"),
    ],
)
def test_a_placement_that_cannot_be_obeyed_is_refused(
    place: dict[str, str], service: dict[str, Any], reason: str
) -> None:
    (problem,) = problems(project(place, web=service))
    assert reason in problem


@pytest.mark.parametrize(
    ("place", "service", "hosts"),
    [
        ({"web": ("node-3", "node-2")}, {"scale": 3}, "3 2 3"),
        ({"web": "node-2", "web-3": "node-1"}, {"scale": 3}, "2 2 1"),
        ({"web-1": "node-3"}, placement(), "3 1"),
        ({}, placement("node.hostname!=node-1", max_replicas_per_node=1), "2 3"),
        ({}, placement(preferences=[{"spread": "node.labels.zone"}]), "1 2"),
        ({}, {"deploy": {"mode": "global"}}, "1 2 3"),
    ],
)
def test_replicas_are_spread(place, service, hosts) -> None:
    shop = project(place, web={"build": {}, **service})
    assert problems(shop) == []
    assert [container.on for container in shop.containers_of("web").values()] == [
        f"node-{n}" for n in hosts.split()
    ]
    assert all(shop.services_to_build_on_host(f"node-{n}", {}) == ["web"] for n in hosts.split())
    assert (
        shop.add_networks_and_client_container(parse("title: t")).networks["play_default"].driver == "overlay"
    )


def test_a_spread_service_has_a_volume_on_each_host_unless_another_service_shares_it() -> None:
    volumes = {"volumes": [{"type": "volume", "source": "data"}]}
    place = {"db": ("node-1", "node-2")}
    (warning,) = project(place, db={"scale": 2, **volumes}).compatibility_warnings()
    assert "each has a volume data of its own" in warning
    shared = project(place, db={"scale": 2, **volumes}, backup=volumes)
    assert problems(shared) == list(shared.compatibility_warnings()) == []
    assert "the volume data is shared storage" in next(shared.multi_host_notes(parse("title: t")))


def test_a_placement_that_one_host_meets_is_accepted() -> None:
    pinned = {"deploy": {"mode": "global", "placement": {"constraints": ["node.hostname==node-2"]}}}
    assert problems(project({}, agent=pinned, web=placement(max_replicas_per_node=2))) == []


def test_place_stands_for_a_label_and_the_run_says_so() -> None:
    shop = project({"web": "node-2"}, web=placement("node.labels.disk==ssd"))
    assert problems(shop) == []
    assert list(shop.compatibility_warnings()) == [
        "web runs on node-2, as place says, instead of node.labels.disk==ssd"
    ]


def test_keys_of_swarm_services_are_named() -> None:
    keys = {"update_config": {"parallelism": 2}, "restart_policy": {"delay": "5s"}, "placement": {}}
    shop = project({}, web={"deploy": keys}, db={"deploy": {"placement": {}, "resources": {}}})
    assert list(shop.compatibility_warnings()) == [
        "web is no swarm service here, so these keys have no effect: "
        "deploy.update_config, deploy.restart_policy.delay"
    ]


def test_the_restart_policy_of_deploy_counts() -> None:
    shop = project(
        {},
        web={"deploy": {"restart_policy": {}}},
        job={"restart": "always", "deploy": {"restart_policy": {"condition": "none"}}},
    )
    assert [shop.containers_of(name)[name].restart for name in ("web", "job")] == ["always", "no"]
    assert shop.compose_file_for_hosts()["services"]["web"]["deploy"] == {
        "restart_policy": {"condition": "any"}
    }


def test_a_service_can_have_a_name_of_one_letter() -> None:
    shop = project({}, w={"deploy": {"replicas": 2}})
    scenario = parse("""
        title: t
        compose: compose.yaml
        traffic: [{from: w, to: w}]
        judge: [{printed: w, at_most: 0, containers: [w, w-2]}]
        timeline: [{at: 1s, do: exec, container: w, command: [w]}]
    """)
    assert list(shop.find_scenario_errors(scenario)) == []
    assert list(shop.containers_of("w")) == ["w-1", "w-2"]
    whole = shop.add_networks_and_client_container(scenario)
    assert (whole.traffic[0].source, whole.traffic[0].to) == ("w-1", "w")
    assert (whole.judge[0].printed, whole.judge[0].containers) == ("w", ("w-1", "w-2"))
    assert describe_step(whole.timeline[0]) == "docker exec w-1 w"


TIES = [
    ({"volumes": [{"type": "bind", "source": "/var/run/docker.sock"}]}, "Docker socket"),
    ({"volumes": [{"type": "bind", "source": "/var/lib/docker/containers/"}]}, "/var/lib/docker"),
    ({"network_mode": "host"}, "network_mode: host"),
    ({"pid": "host"}, "pid: host"),
    ({"extra_hosts": ["outside=host-gateway"]}, "host-gateway"),
    ({"ipc": "container:shop-db-1"}, "names db in ipc"),
    ({"volumes_from": ["container:shop-db-1:ro"]}, "names db in volumes_from"),
]


@pytest.mark.parametrize(("keys", "named"), TIES)
def test_a_key_that_means_this_host_is_named_or_kept_together(keys: dict[str, Any], named: str) -> None:
    apart = project({"db": "node-2"}, db={"ports": [{"published": "80"}]}, side=keys)
    (said,) = *problems(apart), *apart.multi_host_notes(parse("title: t"))
    assert named in said
    together = DeployableComposeProject(apart.model, spread_services(apart.model, ["node-2", "node-3"]))
    assert [*problems(together), *together.multi_host_notes(parse("title: t"))] == []


@pytest.mark.parametrize("seed", range(20))
def test_services_share_a_host_exactly_if_they_are_tied(seed: int) -> None:
    rng, services, family = random.Random(seed), {}, {}
    for name in rng.sample([f"s{number}" for number in range(8)], 8):
        partner = rng.choice([None, None, *services])
        services[name] = {rng.choice(["pid", "ipc", "network_mode"]): f"service:{partner}"} if partner else {}
        family[name] = family[partner] if partner else name
    services[name] |= placement("node.hostname==node-2")
    place = spread_services(project({}, **services).model, [f"node-{number}" for number in range(1, 9)])
    assert place[name] == "node-2"
    assert all((place[a] == place[b]) == (family[a] == family[b]) for a in services for b in services)


def fixed(address: str) -> dict[str, Any]:
    return {"networks": {"default": {"ipv4_address": address}}}


@pytest.mark.parametrize(
    ("subnet", "services", "reason"),
    [
        ("", {"web": {"scale": 2, "ports": [{"published": "80"}]}}, "web and web-2 both publish port 80"),
        ("", {"web": {"scale": 2}, "web-2": {}}, "both a service and a replica"),
        ("", {"web": {"pid": "container:shop-db-1"}, "db": {"ipc": "container:shop-web-1"}}, "each need"),
        ("10.5.0.0/24", {"web": fixed("10.6.0.2")}, "is in no subnet"),
        ("10.5.0.0/24", {"web": fixed("10.5.0.2"), "db": fixed("10.5.0.2")}, "both have the address"),
        ("10.5.0.1/24", {"web": {}}, "it should be 10.5.0.0/24"),
        ("10.5.0.0/29", {"web": {"scale": 3}}, "needs 6 addresses"),
    ],
)
def test_what_cannot_start_is_refused(subnet: str, services: dict[str, Any], reason: str) -> None:
    shop = project({"web": "node-2"}, **services)
    shop.model["networks"]["default"]["ipam"] = {"config": [{"subnet": subnet}]}
    assert reason in problems(shop)[0]

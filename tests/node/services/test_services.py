"""`docker service`: created, found, changed and removed."""

from shoal.engines.simulator.world import World
from shoal.node.services.virtual_addresses import NETWORKS_MAX
from shoal.node.state import keys
from tests.node.services.asking import ask, create, filters, published, refused, service_body, update
from tests.shoal.engines.simulator.play import overlay, play, settle, swarm_keys


def test_a_service_is_shown_as_the_engine_shows_it_on_every_manager() -> None:
    async def scenario(world: World) -> None:
        identity = await create(world, "web")
        await settle(world)
        for node in ("node-1", "node-2"):
            shown = await ask(world, "GET", "/services/web", node=node)
            assert shown["ID"] == identity
            sent = service_body("web")
            template = {**sent["TaskTemplate"], "Runtime": "container"}
            template["ContainerSpec"] = {**template["ContainerSpec"], "Isolation": "default"}
            assert shown["Spec"] == {
                **sent,
                "TaskTemplate": template,
                "Mode": {"Replicated": {"Replicas": 1}},
            }
            assert shown["Endpoint"] == {"Spec": {}}
            assert "PreviousSpec" not in shown
            assert "UpdateStatus" not in shown

    play(scenario)


def test_services_are_found_by_id_name_or_beginning_of_an_id() -> None:
    async def scenario(world: World) -> None:
        identity = await create(world, "web")
        await create(world, "web2")
        for term in (identity, "web", identity[:12]):
            assert (await ask(world, "GET", f"/services/{term}"))["ID"] == identity
        assert await refused(world, "GET", "/services/we") == (404, "service we not found")
        names = [
            each["Spec"]["Name"] for each in await ask(world, "GET", f"/services?{filters(name=['web'])}")
        ]
        assert sorted(names) == ["web", "web2"]
        assert await ask(world, "GET", f"/services?{filters(mode=['global'])}") == []

    play(scenario)


def test_a_name_or_port_belongs_to_one_service() -> None:
    async def scenario(world: World) -> None:
        first_service = await create(world, "one", EndpointSpec=published(8080))
        await settle(world)
        assert await refused(world, "POST", "/services/create", service_body("one"), "node-2") == (
            409,
            "rpc error: code = AlreadyExists desc = name conflicts with an existing object: "
            "service one already exists",
        )
        for mode in ("ingress", "host"):
            spec = service_body("two", EndpointSpec=published(8080, mode=mode))
            assert await refused(world, "POST", "/services/create", spec) == (
                400,
                "rpc error: code = InvalidArgument desc = port '8080' is already in use by service 'one' "
                f"({first_service}) as an ingress port",
            )
        await ask(world, "DELETE", "/services/one")
        await create(world, "two", EndpointSpec=published(8080, mode="host"))
        await create(world, "three", EndpointSpec=published(8080, mode="host"))

    play(scenario)


def test_the_swarm_gives_ports_one_after_the_other_and_a_service_keeps_its_own() -> None:
    async def scenario(world: World) -> None:
        async def ports(term: str) -> list[int]:
            shown = await ask(world, "GET", f"/services/{term}")
            return [port["PublishedPort"] for port in shown["Endpoint"]["Ports"]]

        await create(world, "one", EndpointSpec=published(0))
        await ask(world, "DELETE", "/services/one")
        await create(world, "two", EndpointSpec=published(0))
        await create(world, "three", EndpointSpec=published(0))
        assert (await ports("two"), await ports("three")) == ([30001], [30002])
        await update(world, "two", Labels={"a": "b"})
        assert await ports("two") == [30001]

    play(scenario)


def test_a_service_has_a_virtual_address_in_each_of_its_networks_as_long_as_it_exists() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "front")
        sent = service_body("web", EndpointSpec=published(80), Mode={"Replicated": {"Replicas": 0}})
        sent["TaskTemplate"]["Networks"] = [{"Target": "front"}]
        await ask(world, "POST", "/services/create", sent)
        shown = await ask(world, "GET", "/services/web")
        front = (await ask(world, "GET", "/networks/front"))["Id"]
        ingress = (await ask(world, "GET", "/networks/ingress"))["Id"]
        assert shown["Spec"]["TaskTemplate"]["Networks"] == [{"Target": front}]
        given = shown["Endpoint"]["VirtualIPs"]
        assert [each["NetworkID"] for each in given] == [ingress, front]
        assert given[1]["Addr"] == "10.0.1.2/24"

        def taken() -> dict[str, str]:
            return dict(world.running_agent("node-1").caches["swarm"].view.allocated_addresses(front))

        assert taken() == {"10.0.1.1": "gateway", "10.0.1.2": shown["ID"]}
        after = await update(world, "web", EndpointSpec={"Mode": "dnsrr"})
        assert "VirtualIPs" not in after["Endpoint"]
        assert list(taken()) == ["10.0.1.1"]
        await update(world, "web", EndpointSpec={"Mode": "vip"})
        assert list(taken()) == ["10.0.1.1", "10.0.1.3"]
        await ask(world, "DELETE", "/services/web")
        assert list(taken()) == ["10.0.1.1"]

    play(scenario)


def test_an_update_must_name_the_version_that_it_changes() -> None:
    async def scenario(world: World) -> None:
        await create(world, "web")
        seen = await ask(world, "GET", "/services/web")
        await update(world, "web", Mode={"Replicated": {"Replicas": 3}})
        path = f"/services/web/update?version={seen['Version']['Index']}"
        assert await refused(world, "POST", path, seen["Spec"]) == (
            500,
            "rpc error: code = Unknown desc = update out of sequence",
        )

    play(scenario)


def test_a_rollback_exchanges_the_spec_with_the_previous_one() -> None:
    async def scenario(world: World) -> None:
        await create(world, "web")

        async def roll_back() -> int:
            seen = await ask(world, "GET", "/services/web")
            path = f"/services/web/update?rollback=previous&version={seen['Version']['Index']}"
            await ask(world, "POST", path, seen["Spec"])
            after = await ask(world, "GET", "/services/web")
            assert after["PreviousSpec"] == seen["Spec"]
            assert after["UpdateStatus"]["Message"] == "manually requested rollback"
            return int(after["Spec"]["Mode"]["Replicated"]["Replicas"])

        await update(world, "web", Mode={"Replicated": {"Replicas": 3}})
        assert [await roll_back(), await roll_back()] == [1, 3]
        assert "UpdateStatus" not in await update(world, "web", Labels={"a": "b"})

    play(scenario)


def test_a_network_stays_while_a_service_wants_to_be_in_it() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "front")
        network = (await ask(world, "GET", "/networks/front"))["Id"]
        template = service_body("web")["TaskTemplate"] | {"Networks": [{"Target": "front"}]}
        for mode in ("vip", "dnsrr"):
            spec = {
                "TaskTemplate": template,
                "EndpointSpec": {"Mode": mode},
                "Mode": {"Replicated": {"Replicas": 0}},
            }
            identity = await create(world, "web", **spec)
            assert await refused(world, "DELETE", "/networks/front") == (
                400,
                f"rpc error: code = FailedPrecondition desc = network {network} is in use by "
                f"service {identity}",
            )
            assert await ask(world, "POST", "/networks/prune") == {"NetworksDeleted": None}
            await ask(world, "DELETE", "/services/web")
        await ask(world, "DELETE", "/networks/front")

    play(scenario)


def test_a_network_can_go_while_the_last_tasks_of_a_removed_service_stop() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "front")
        template = service_body("web")["TaskTemplate"] | {"Networks": [{"Target": "front"}]}
        network = (await ask(world, "GET", "/networks/front"))["Id"]
        template["ContainerSpec"] = {"Image": "alpine", "Args": ["sleep", "1000"]}  # it ignores SIGTERM
        await create(world, "web", TaskTemplate=template, Mode={"Global": {}})
        await settle(world, 10.0)
        for node in world.hosts:
            assert len(await ask(world, "GET", "/containers/json", node=node)) == 1
        await ask(world, "DELETE", "/services/web")
        await ask(world, "DELETE", "/networks/front")
        assert len(await ask(world, "GET", "/containers/json")) == 1
        await settle(world, 20.0)
        for node in world.hosts:
            assert await ask(world, "GET", "/containers/json?all=1", node=node) == []
        assert not [key for key in await swarm_keys(world) if network in key or key.startswith(keys.TASKS)]

    play(scenario)


def test_a_verbose_network_shows_its_services_and_where_their_tasks_are() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "front")
        template = service_body("web")["TaskTemplate"] | {"Networks": [{"Target": "front"}]}
        await create(world, "web", TaskTemplate=template, Mode={"Global": {}})
        await settle(world, 5.0)
        assert "Services" not in await ask(world, "GET", "/networks/front")
        shown = (await ask(world, "GET", "/networks/front?verbose=true"))["Services"]["web"]
        assert (shown["VIP"], shown["Ports"]) == ("10.0.1.2", [])
        hosts = {task["Info"]["Host IP"]: task["EndpointIP"] for task in shown["Tasks"]}
        assert sorted(hosts) == ["192.168.65.2", "192.168.65.3", "192.168.65.4"]
        assert len({*hosts.values(), "10.0.1.2"}) == 4

    play(scenario)


def test_published_ports_need_the_ingress_network() -> None:
    async def scenario(world: World) -> None:
        identity = await create(world, "web", EndpointSpec=published(80))
        refusal = "rpc error: code = FailedPrecondition desc = "
        assert await refused(world, "DELETE", "/networks/ingress") == (
            400,
            f"{refusal}ingress network cannot be removed because service {identity} depends on it",
        )
        await ask(world, "DELETE", "/services/web")
        await ask(world, "DELETE", "/networks/ingress")
        assert await refused(
            world, "POST", "/services/create", service_body("web", EndpointSpec=published(80))
        ) == (
            400,
            f"{refusal}service needs ingress network, but no ingress network is present",
        )
        await create(world, "web", EndpointSpec=published(80, mode="host"))

    play(scenario)


def test_a_spec_that_comes_back_as_it_was_shown_restarts_nothing() -> None:
    async def scenario(world: World) -> None:
        sent = service_body("web", EndpointSpec=published(0))
        sent["TaskTemplate"] = {  # as little as a client may send
            "containerspec": {"image": "nginx", "Env": None, "Mounts": [{"Target": "/a", "Type": "tmpfs"}]},
            "RestartPolicy": {"Condition": "any", "Delay": 0},
        }
        await ask(world, "POST", "/services/create", sent)
        await settle(world, 5.0)
        before = await ask(world, "GET", f"/tasks?{filters(service=['web'])}")
        assert before[0]["Status"]["State"] == "running"
        after = await update(world, "web")
        assert after["PreviousSpec"] == after["Spec"]
        await settle(world, 5.0)
        assert await ask(world, "GET", f"/tasks?{filters(service=['web'])}") == before
        assert "UpdateStatus" not in await ask(world, "GET", "/services/web")

    play(scenario)


def test_an_update_can_replace_all_networks_of_a_service() -> None:
    async def scenario(world: World) -> None:
        template = service_body("web")["TaskTemplate"]
        names = [f"n{number}" for number in range(2 * NETWORKS_MAX + 1)]
        for name in names:
            await overlay(world, name)
        first, rest = names[:NETWORKS_MAX], names[NETWORKS_MAX:]
        networks = [{"Target": name} for name in (*first, first[0])]  # one of them twice
        none = {"Mode": {"Replicated": {"Replicas": 0}}}
        await create(world, "web", TaskTemplate=template | {"Networks": networks}, **none)
        too_many = template | {"Networks": [{"Target": name} for name in rest]}
        status, message = await refused(
            world, "POST", "/services/create", service_body("b", TaskTemplate=too_many)
        )
        assert (status, "a service can be in 40 networks, and this one names 41" in message) == (400, True)
        others = template | {"Networks": [{"Target": name} for name in rest[1:]]}
        after = await update(world, "web", TaskTemplate=others)
        assert len(after["Endpoint"]["VirtualIPs"]) == NETWORKS_MAX

    play(scenario, nodes=1)

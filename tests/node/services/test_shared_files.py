"""`docker secret` and `docker config`: created once, and kept while a service has them."""

from base64 import b64encode
from typing import Any

import pytest

from shoal.engines.simulator.world import World
from tests.node.services.asking import ask, create, filters, refused, service_body
from tests.shoal.engines.simulator.play import play

DATA = b64encode(b"swordfish").decode()


def with_file(kind: str, identity: str, name: str) -> dict[str, Any]:
    """The template of a service that has a secret or config."""
    template = dict(service_body("web")["TaskTemplate"])
    file = {"Name": name, "UID": "0", "GID": "0", "Mode": 0o444}
    reference = {"File": file, f"{kind}ID": identity, f"{kind}Name": name}
    template["ContainerSpec"] = {**template["ContainerSpec"], f"{kind}s": [reference]}
    return {"TaskTemplate": template}


def test_a_config_is_shown_with_its_data_and_a_secret_without() -> None:
    async def scenario(world: World) -> None:
        body = {"Name": "pw", "Labels": {"a": "b"}, "Data": DATA}
        for kind, data in (("secrets", {}), ("configs", {"Data": DATA})):
            identity = (await ask(world, "POST", f"/{kind}/create", body))["ID"]
            for term in (identity, "pw", identity[:9]):
                shown = await ask(world, "GET", f"/{kind}/{term}")
                assert shown["Spec"] == {"Name": "pw", "Labels": {"a": "b"}, **data}
            assert await ask(world, "GET", f"/{kind}") == [shown]
            assert await ask(world, "GET", f"/{kind}?{filters(name=['p'], id=['x'])}") == [shown]
            assert await ask(world, "GET", f"/{kind}?{filters(name=['w'])}") == []

    play(scenario)


def test_a_template_is_shown_with_the_engines_keys() -> None:
    async def scenario(world: World) -> None:
        body = {"Name": "conf", "Data": DATA, "Templating": {"name": "golang"}}
        await ask(world, "POST", "/configs/create", body)
        assert (await ask(world, "GET", "/configs/conf"))["Spec"]["Templating"] == {"Name": "golang"}

    play(scenario)


@pytest.mark.parametrize("kind", ["secret", "config"])
def test_only_labels_can_change(kind: str) -> None:
    async def scenario(world: World) -> None:
        await ask(world, "POST", f"/{kind}s/create", {"Name": "pw", "Data": DATA})
        version = (await ask(world, "GET", f"/{kind}s/pw"))["Version"]["Index"]
        path = f"/{kind}s/pw/update?version={version}"
        changed = {"Name": "pw", "Data": b64encode(b"other").decode()}
        assert await refused(world, "POST", path, changed) == (
            400,
            "rpc error: code = InvalidArgument desc = only updates to Labels are allowed",
        )
        await ask(world, "POST", path, {"Name": "pw", "Data": DATA, "Labels": {"a": "b"}})
        assert (await ask(world, "GET", f"/{kind}s/pw"))["Spec"]["Labels"] == {"a": "b"}
        assert (await refused(world, "POST", path, {"Name": "pw"}))[1].endswith("update out of sequence")

    play(scenario)


@pytest.mark.parametrize("kind", ["secret", "config"])
def test_what_a_service_has_is_not_removed(kind: str) -> None:
    async def scenario(world: World) -> None:
        identity = (await ask(world, "POST", f"/{kind}s/create", {"Name": "pw", "Data": DATA}))["ID"]
        await create(world, "web", **with_file(kind.capitalize(), identity, "pw"))
        assert await refused(world, "DELETE", f"/{kind}s/pw") == (
            400,
            f"rpc error: code = InvalidArgument desc = {kind} 'pw' is in use by the following service: web",
        )
        await ask(world, "DELETE", "/services/web")
        await ask(world, "DELETE", f"/{kind}s/pw")
        template = with_file(kind.capitalize(), identity, "pw")
        assert await refused(world, "POST", "/services/create", service_body("web", **template)) == (
            400,
            f"rpc error: code = InvalidArgument desc = {kind} not found: pw",
        )

    play(scenario)

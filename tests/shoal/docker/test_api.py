"""The client's calls work on a host, and its types name only fields that a host sends."""

import msgspec
import pytest
from msgspec import inspect as types

import shoal
from shoal.docker import api
from shoal.docker.api.call import Document
from shoal.docker.api.errors import EngineApiError
from shoal.testbed.response import Response

BOX = {
    "Image": "nginx",
    "StopTimeout": 3,
    "Shell": ["sh", "-c"],
    "Healthcheck": {"Test": ["CMD", "true"], "Interval": 10**9},
    "HostConfig": {
        "Mounts": [{"Type": "volume", "Source": "kept", "Target": "/kept"}],
        "Tmpfs": {"/run": ""},
        "PortBindings": {"80/tcp": [{"HostPort": "8080"}]},
    },
}


def service(*command):
    return {"Name": "web", "TaskTemplate": {"ContainerSpec": {"Image": "alpine", "Command": command}}}


def sent_fields(kind, value):
    """Yield the class and the name of each field of a type that a JSON value has."""
    if isinstance(kind, types.UnionType):
        for member in kind.types:
            yield from sent_fields(member, value)
    elif isinstance(kind, types.StructType) and isinstance(value, dict):
        for field in kind.fields:
            if field.encode_name in value:
                yield kind.cls, field.name
                yield from sent_fields(field.type, value[field.encode_name])
    elif isinstance(kind, types.DictType) and isinstance(value, dict):
        for item in value.values():
            yield from sent_fields(kind.value_type, item)
    elif isinstance(kind, types.VarTupleType) and isinstance(value, list):
        for item in value:
            yield from sent_fields(kind.item_type, item)


def documents_below(base):
    for kind in base.__subclasses__():
        yield kind
        yield from documents_below(kind)


def test_a_host_sends_each_field_of_each_type():
    """Every field has a default, so a misspelled one would not fail by itself."""
    seen = set()
    with shoal.simulated(1) as swarm:

        def send(call):
            whole = swarm.request("node-1", call.method, call.path, call.body)
            result = call.decode(msgspec.json.encode(whole))
            pairs = zip(result, whole or (), strict=True) if isinstance(result, list) else [(result, whole)]
            for item, value in pairs:
                seen.update(sent_fields(types.type_info(type(item)), value))
            return result

        send(api.containers.create(BOX, "box"))
        send(api.containers.start("box"))
        send(api.services.create(service("sleep", "100")))
        swarm.sleep(3)
        send(api.services.update("web", service("false"), send(api.services.read_spec("web")).version))
        swarm.sleep(20)
        send(api.execs.inspect(send(api.execs.create("box", ["true"])).id))
        send(api.swarm.inspect_secret(send(api.swarm.create_secret("key", b"value")).id))
        for call in (
            api.containers.ps(),
            api.containers.inspect("box"),
            api.containers.top("box"),
            api.containers.stats("box"),
            api.containers.change_state("box", "kill"),
            api.images.ls(),
            api.images.inspect("nginx"),
            api.networks.ls(),
            api.volumes.ls(),
            api.services.ls(status=True),
            api.services.tasks(),
            api.swarm.nodes(),
            api.system.info(),
        ):
            send(call)
        send(api.services.remove("web"))
    kinds = {*documents_below(Document), api.containers.Stats, api.containers.InterfaceStats}
    kinds -= {api.containers.Change, api.containers.Exit}  # these need an image's files, and a stream
    unseen = {(kind, name) for kind in kinds for name in kind.__struct_fields__} - seen
    assert unseen == {(api.images.ImageConfig, "user")}  # no built-in image has one


def test_a_query_leaves_out_what_is_not_asked_for():
    assert api.containers.remove("a b").path == "/containers/a%20b"
    assert api.containers.remove("a", force=True, volumes=True).path == "/containers/a?force=1&v=1"
    assert api.containers.change_state("a", "restart", 0).path == "/containers/a/restart?t=0"
    assert (
        api.services.tasks({"a": ["b"]}).stale().path
        == "/tasks?filters=%7B%22a%22%3A%20%5B%22b%22%5D%7D&stale=1"
    )


@pytest.mark.parametrize(
    ("response", "message", "status"),
    [
        (Response(404, b'{"message": "no such image"}'), "no such image", 404),
        (Response(502, b"Bad Gateway\n"), "HTTP 502: Bad Gateway", 502),
        (Response(200, b'{"status": "Pulling"}\n{"error": "cut off"}\n'), "cut off", 0),
    ],
)
def test_every_failure_is_the_same_error(response, message, status):
    with pytest.raises(EngineApiError) as raised:
        api.images.pull("alpine").result_of(response)
    assert (str(raised.value), raised.value.status) == (message, status)


def test_a_listed_container_has_its_own_name_and_not_that_of_a_link():
    assert api.containers.ListedContainer(names=("/app/store", "/db")).name == "db"

"""What a container mounts: read from the request, and refused in the words of engine 28.5."""

from typing import Any

import pytest

from shoal.node.containers.defaults import with_image_defaults
from shoal.node.containers.mounts import MountRequest, requested_mounts
from shoal.node.errors import Failed, InvalidParameter, NodeError, NotFound
from shoal.node.model.container import ContainerRecord, ContainerSpec
from shoal.node.model.image import ImageConfig
from shoal.node.model.mount import MountPoint, VolumeSpec

ONE = MountPoint(type="volume", destination="/data", name="data", source="/v/data", copy_up=True, flags="z")


def find(term: str) -> ContainerRecord:
    """The only other container."""
    if term != "one":
        raise NotFound(f"No such container: {term}")
    spec = ContainerSpec(image="alpine")
    return ContainerRecord(
        id="1" * 64, name="one", created="", spec=spec, image_id="", arguments=(), mounts=(ONE,)
    )


def read(*, image_volumes: tuple[str, ...] = (), volumes: Any = None, **host: Any) -> list[MountRequest]:
    spec = ContainerSpec(image="alpine", host_config=host, config={"Volumes": volumes or {}})
    return requested_mounts(
        with_image_defaults(spec, ImageConfig(volumes={path: {} for path in image_volumes})), find
    )


def test_binds_of_all_forms() -> None:
    binds = read(Binds=["/srv/./app/:/app/", "data:/data:ro,nocopy", "/etc:/conf:ro,rslave", "/cache"])
    assert binds == [
        MountRequest(
            MountPoint(
                type="bind", destination="/app", source="/srv/app", propagation="rprivate", create_source=True
            )
        ),
        MountRequest(
            MountPoint(type="volume", destination="/cache", copy_up=True, is_anonymous=True, flags="z"),
            VolumeSpec(),
        ),
        MountRequest(
            MountPoint(
                type="bind",
                destination="/conf",
                source="/etc",
                read_only=True,
                propagation="rslave",
                create_source=True,
                flags="ro,rslave",
            )
        ),
        MountRequest(
            MountPoint(type="volume", destination="/data", read_only=True, flags="ro,nocopy"),
            VolumeSpec(name="data"),
        ),
    ]


def test_a_tmpfs_has_the_options_of_mount() -> None:
    options = {"SizeBytes": 64 << 20, "Mode": 0o1770, "Options": [["exec"]]}
    mounts = [{"Type": "tmpfs", "Target": "/fast", "TmpfsOptions": options}]
    assert [request.mount.options for request in read(Mounts=mounts, Tmpfs={"/run": "size=1m,uid=3"})] == [
        ("mode=1770", "size=64m", "exec"),
        ("size=1m", "uid=3"),
    ]


def test_a_volume_is_described_where_it_is_mounted() -> None:
    driver = {"Name": "local", "Options": {"type": "none"}}
    options = {"NoCopy": True, "Labels": {"a": "b"}, "DriverConfig": driver}
    (request,) = read(
        Mounts=[{"Type": "volume", "Source": "data", "Target": "/data", "VolumeOptions": options}]
    )
    assert not request.mount.copy_up
    assert request.volume == VolumeSpec(
        name="data", driver="local", options={"type": "none"}, labels={"a": "b"}
    )


def test_what_the_user_names_wins_over_other_containers_and_the_image() -> None:
    found = read(
        VolumesFrom=["one:ro"], volumes={"/data": {}, "/own": {}}, image_volumes=("/own", "/var/www")
    )
    assert [(each.mount.destination, each.mount.name) for each in found] == [
        ("/data", "data"),
        ("/own", ""),
        ("/var/www", ""),
    ]
    assert found[0].mount.read_only
    assert not found[0].mount.copy_up, "the other container has filled it"
    (own,) = read(VolumesFrom=["one"], Binds=["other:/data"])
    assert own.volume == VolumeSpec(name="other")


BIND, VOLUME, TMPFS = ({"Type": kind, "Target": "/b"} for kind in ("bind", "volume", "tmpfs"))
NOT_ABSOLUTE = "invalid mount path: 'b' mount path must be absolute"


@pytest.mark.parametrize(
    ("host", "kind", "message"),
    [
        ({"Binds": ["/a:rw"]}, Failed, "invalid volume specification: '/a:rw'"),
        ({"Binds": [":/b"]}, Failed, "invalid volume specification: ':/b'"),
        ({"Binds": ["/a:/b:ro:z"]}, Failed, "invalid volume specification: '/a:/b:ro:z'"),
        ({"Binds": ["/a:/b:ro,rw"]}, Failed, "invalid mode: ro,rw"),
        ({"Binds": ["/a:/b:colour"]}, Failed, "invalid mode: colour"),
        (
            {"Binds": ["/a:b"]},
            Failed,
            f"invalid volume specification: '/a:b': invalid mount config for type \"bind\": {NOT_ABSOLUTE}",
        ),
        (
            {"Binds": ["xy:/b:rprivate"]},
            Failed,
            "invalid volume specification: 'xy:/b:rprivate': invalid mount config for type \"volume\": "
            "field BindOptions must not be specified",
        ),
        ({"Binds": ["/a:/b", "/c:/b/"]}, InvalidParameter, "Duplicate mount point: /b"),
        ({"Binds": ["/a:/b"], "Tmpfs": {"/b": ""}}, InvalidParameter, "Duplicate mount point: /b"),
        ({"Tmpfs": {"b": ""}}, InvalidParameter, NOT_ABSOLUTE),
        ({"Tmpfs": {"/x/..": ""}}, InvalidParameter, "invalid specification: destination can't be '/'"),
        ({"Tmpfs": {"/x": "colour=red"}}, InvalidParameter, 'invalid tmpfs option "colour"'),
        ({"VolumesFrom": ["missing"]}, InvalidParameter, "No such container: missing"),
        ({"VolumesFrom": ["one:nocopy"]}, InvalidParameter, "invalid mode: nocopy"),
        (
            {"VolumesFrom": [""]},
            InvalidParameter,
            "volumes-from specification cannot be an empty string",
        ),
    ],
)
def test_mistakes_have_the_engines_words(host: Any, kind: type[NodeError], message: str) -> None:
    with pytest.raises(kind) as refused:
        read(**host)
    assert str(refused.value) == message


@pytest.mark.parametrize(
    ("mount", "message"),
    [
        (BIND, "field Source must not be empty"),
        ({"Type": "bind", "Source": "/a"}, "field Target must not be empty"),
        ({**BIND, "Source": "b"}, NOT_ABSOLUTE),
        ({**BIND, "Source": "/a", "BindOptions": {"Propagation": "x"}}, "invalid propagation mode: x"),
        ({**BIND, "Source": "/a", "VolumeOptions": {}}, "field VolumeOptions must not be specified"),
        ({**VOLUME, "ReadOnly": True}, "must not set ReadOnly mode when using anonymous volumes"),
        (
            {**VOLUME, "VolumeOptions": {"Subpath": "a"}},
            "must not set Subpath when using anonymous volumes",
        ),
        (
            {**VOLUME, "Source": "data", "VolumeOptions": {"Subpath": "a/../../b"}},
            "subpath must be a relative path within the volume",
        ),
        ({**TMPFS, "Source": "x"}, "field Source must not be specified"),
        ({**TMPFS, "TmpfsOptions": {"Options": [["uid"]]}}, "invalid option: uid"),
        ({"Type": "npipe", "Target": "/b"}, "mount type unknown"),
    ],
)
def test_mistakes_in_a_mount_name_its_type(mount: Any, message: str) -> None:
    with pytest.raises(InvalidParameter) as refused:
        read(Mounts=[mount])
    assert str(refused.value) == f'invalid mount config for type "{mount["Type"]}": {message}'

"""Loads and validates the configuration of one node.

Flags override environment variables, which override the settings file, which overrides the defaults.
"""

import functools
import ipaddress
import json
import signal
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any, get_args

import msgspec

from shoal.system.versions.stored_formats import FIRST, MARK, USER_FILE, UnknownFormat

from .settings import (
    AUTO,
    EXPECTED,
    MachineEffect,
    convert_to_setting_type,
    invalid_value_message,
    unknown_setting_message,
)
from .text import TextDecodeError, decode_text
from .topology import Topology

ENVIRONMENT_PREFIX = "SHOAL_NODE_"
REPEATED = {"default_address_pools": "default_address_pool"}
"""List settings whose flag is repeated for each value, with the flag's singular name."""
STORED_KEYS = {"plugin_patience_s": "plugin_timeout_s"}
"""The settings that have another key in cluster.json, in a node's file of settings and in old recordings."""
DATA_PORT = 4789
"""VXLAN (RFC 7348 section 8)."""
CABLE_PORT = 8472
"""The UDP port that carries the hosts' LAN in VXLAN format. Linux used this port for VXLAN before 4789."""
CONTROL_PORT = 2377
"""The TCP port for calls between nodes. Docker's swarm uses the same port."""
JOIN_PORT = 2378
"""The TCP port at which new nodes get the certificate that the control port requires."""
OPERATOR_PORT = 2382
"""The first TCP port after those of the swarm and of etcd."""
AUTHORITIES, CERTIFICATE, KEY = "ca.pem", "cert.pem", "key.pem"
"""The files in a directory of certificates."""
AUTHORITY_KEY = "ca-key.pem"
"""The CA's private key; only a directory in which certificates are signed has it."""
METRICS_PORT = 9323
"""Prometheus reads metrics here; dockerd uses the same port."""
WAS_PAUSED = signal.SIGURG
"""Tells a node that a fault has frozen it, and not a busy machine."""

POOL_BITS_MAX = 20
"""A pool has at most about a million subnets."""


class ConfigError(ValueError):
    """Some settings are invalid. The message has one line for each, starting with the setting's name."""


class InvalidSetting(ConfigError):
    """Raised for one invalid setting. ``key`` is its name, and ``rest`` is the remainder of the message."""

    def __init__(self, key: str, rest: str) -> None:
        super().__init__(key, rest)
        self.key, self.rest = key, rest

    def __str__(self) -> str:
        return self.key + self.rest


class AddressPool(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A block of addresses, which is cut into subnets with a prefix of ``size`` bits."""

    base: str
    size: int


class LanNeighborAddresses(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Another host on the same LAN: its real underlay address, and its emulated LAN address."""

    underlay_address: str
    lan_address: str


class NodeConfig(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """All settings of a node. Addresses are text, times are in seconds."""

    name: str
    """The host's name, also in `docker node ls`."""
    cluster: str = "default"
    """The first part of its MQTT topics: shoal/CLUSTER/NODE."""
    directory: Annotated[Path, MachineEffect.WRITES_FILES]
    """The directory for the host's own files: state.db, docker.sock, node.log."""
    socket: Annotated[Path | None, MachineEffect.WRITES_FILES] = None
    """The unix socket of the Engine API; by default docker.sock in the directory."""
    engine_address: Annotated[str, MachineEffect.OPENS_ACCESS] = ""
    """An additional address:port for the Engine API, like dockerd's --host tcp://. Clients control this host.

    With ``certificates``, clients need a certificate (docker --tlsverify). Without, anyone who can reach it
    can use it, so containers run stub programs only.
    """
    underlay_address: str = "127.0.0.2"
    """The address at which other hosts reach this host."""
    listen_address: Annotated[str, MachineEffect.OPENS_ACCESS] = ""
    """The address to listen on, if it differs: another address of the machine, or 0.0.0.0."""
    lan_address: str = "192.168.65.2/24"
    """The host's address inside the simulation: unique for each host, all in one subnet."""
    lan_gateway: str = "192.168.65.1"
    """The default gateway of the host inside the simulation."""
    neighbors: dict[str, LanNeighborAddresses] = {}
    """Hosts on the same LAN by name, whether they belong to the same swarm or not."""
    topology: Topology | None = None
    """The sites of the cluster and the links between them, the same for all hosts; by default none."""
    lan_hairpin: bool = False
    """The LAN's switch can send a frame back to the host that it came from (IEEE 802.1Qbg)."""
    lan_routes: dict[str, str] = {}
    """Static routes of the host, as for ipvlan in mode l3: subnets, each with the LAN address of its host."""
    data_port: int = DATA_PORT
    """VXLAN of overlay networks (UDP)."""
    cable_port: int = CABLE_PORT
    """The LAN between the emulated hosts (UDP)."""
    control_port: int = CONTROL_PORT
    """Calls between hosts (TCP)."""
    join_port: int = JOIN_PORT
    """The port at which new hosts join, if this host has a certificate authority (TCP)."""
    operator_port: int = OPERATOR_PORT
    """The TCP port at which client certificates reach the host's Engine API, power and logs; 0: none."""
    store: Annotated[tuple[str, ...], MachineEffect.OPENS_ACCESS] = ()
    """address:port of the members of etcd; empty: the host belongs to no swarm."""
    store_starter: Annotated[Path | None, MachineEffect.STARTS_PROGRAM] = None
    """The socket of the program that starts etcd for `docker swarm init`; by default none."""
    certificates: Annotated[Path | None, MachineEffect.WRITES_FILES] = None
    """A directory with ca.pem, cert.pem and key.pem; with it, all calls use mutual TLS."""
    authority: Annotated[Path | None, MachineEffect.WRITES_FILES] = None
    """The directory with the CA's ca.pem and ca-key.pem, on a manager that lets new hosts join."""
    join: Annotated[str, MachineEffect.OPENS_ACCESS] = ""
    """address:port (join_port) of a manager, which gives the host its certificate, role and store once."""
    join_token: str = ""
    """The token that `docker swarm join-token` shows on the manager."""
    broker: Annotated[str, MachineEffect.OPENS_ACCESS] = ""
    """The MQTT broker that receives the host's events, as address:port or a socket's path; empty: none."""
    metrics_port: int = METRICS_PORT
    """The port of http://UNDERLAY_ADDRESS:PORT/metrics; 0: none."""
    metrics_password_file: Annotated[Path | None, MachineEffect.OPENS_ACCESS] = None
    """A file whose first line is the password for metrics, with any user name; by default none."""
    role: str = "manager"
    """manager or worker."""
    cpus: int = 1
    """The CPUs that the host reports, and that tasks can reserve. It limits no program."""
    memory: int | str = "1G"
    """Likewise its memory: bytes, or a size such as 512M or 4G."""
    generic_resources: tuple[str, ...] = ()
    """What else tasks can reserve: counts such as "ssd=3", or names such as "gpu=UUID1"."""
    lease_s: float = 3.0
    """How long a silent host counts as alive."""
    idle_pause_s: float = 60.0
    """Time between checks that the cluster's own etcd answers. With 0, an idle host also sends probes."""
    node_down_after_s: float = 15.0
    """How long a host must have been dead before the swarm replaces the tasks of its services."""
    key_rotation_s: float = 43_200.0
    """How often this host, while it leads the swarm, turns the key ring of encrypted overlays."""
    default_address_pools: tuple[AddressPool, ...] = ()
    """The subnets for the host's own networks; empty: Docker's 31 pools (dockerd's option)."""
    default_addr_pool: tuple[str, ...] = ("10.0.0.0/8",)
    """The subnets for overlay networks that are created on this host (docker swarm init's option)."""
    default_addr_pool_mask_length: int = 24
    """The prefix length of these subnets."""
    bridge_macs: str = "random"
    """On bridges and macvlans: "random" as since engine 28, or "address": 02:42 and the IPv4 address."""
    icc: bool = True
    """Containers on the default bridge can reach each other; if false, only by links (dockerd's option)."""
    static_peers: Annotated[dict[str, tuple[str, ...]], MachineEffect.OPENS_ACCESS] = {}
    """Further tunnel endpoints, such as a kernel VXLAN device, by the name of their overlay network."""
    plugins: Annotated[tuple[Path, ...] | None, MachineEffect.OPENS_ACCESS] = None
    """Directories with plugins, as NAME.sock, NAME.spec or NAME.json.

    By default `plugins` in the host's own directory and `plugins` beside it, which all hosts of a cluster
    share.
    """
    # cluster.json keeps the old key, so that its format stays the same.
    plugin_timeout_s: float = msgspec.field(default=30.0, name="plugin_patience_s")
    """How long calls to an unresponsive plugin are retried."""
    python: Annotated[Path | None, MachineEffect.STARTS_PROGRAM] = None
    """The interpreter of the image python, with its packages; by default the one that runs the agent."""
    internet: bool = True
    """Containers reach the internet, and images are pulled from there. Never in a simulated world."""
    host_ports: Annotated[tuple[int, ...], MachineEffect.OPENS_ACCESS] = ()
    """Ports at localhost of the real machine that containers reach as host.docker.internal."""
    container_environment: tuple[str, ...] = ()
    """Variables as NAME=value that each container and build step gets, unless it sets them itself."""
    registry_mirror: Annotated[str, MachineEffect.OPENS_ACCESS] = ""
    """The URL of a registry to pull from in place of Docker Hub."""
    insecure_registries: Annotated[tuple[str, ...], MachineEffect.OPENS_ACCESS] = ()
    """host:port of registries that may use plain HTTP, as those at localhost may (dockerd's option)."""
    layer_store: Annotated[Path | None, MachineEffect.WRITES_FILES] = None
    """The directory with the layers of images; by default _images, beside the clusters."""
    log_file: Annotated[Path | None, MachineEffect.WRITES_FILES] = None
    """The log file; by default node.log in the directory. /dev/stdout: for `docker logs`."""
    log_format: str = "text"
    """"text" for people, "json" for programs."""
    log_level: str = "info"
    """The least important level to log: debug, info, warning or error; see `shoal logs --set-level`."""
    seed: int | None = None
    """Makes all random choices of this host repeatable."""

    def __post_init__(self) -> None:
        for key, expected in EXPECTED.items():
            if not expected.holds(value := getattr(self, key)):
                raise InvalidSetting(key, f": {invalid_value_message(key, type(value), value)}")
        if self.authority is not None and (self.certificates is None or not self.store):
            raise InvalidSetting(
                "authority", ": a host that lets others join also needs certificates and store"
            )
        if self.topology is not None and (problem := self.topology.problem_of_host(self.name, self.lease_s)):
            raise InvalidSetting("topology", f": {problem}")
        for subnet, via in self.lan_routes.items():
            _check_route(subnet, via, ipaddress.IPv4Interface(self.lan_address).network)
        for pool in self.default_address_pools:
            _check_pool("default_address_pools", pool)
        for base in self.default_addr_pool:
            _check_pool("default_addr_pool", AddressPool(base, self.default_addr_pool_mask_length))

    @property
    def listens_at(self) -> str:
        """The address that the node's ports listen on."""
        return self.listen_address or self.underlay_address

    @property
    def operator_address(self) -> str:
        """The address:port of the operator port; "" if the node has none, as one without certificates."""
        return (
            f"{self.underlay_address}:{self.operator_port}"
            if self.certificates and self.operator_port
            else ""
        )

    @property
    def open_engine_address(self) -> str:
        """The host:port at which other machines reach the Engine API without a certificate, or ""."""
        host, _, port = self.engine_address.rpartition(":")
        is_open = self.certificates is None and host in ("0.0.0.0", self.underlay_address)  # noqa: S104 - compared
        return f"{self.underlay_address}:{port}" if is_open else ""

    @property
    def remote_socket_path(self) -> Path:
        """The unix socket to which the operator port relays requests for the Engine API."""
        return self.socket_path.with_suffix(".far")

    @property
    def plugin_directories(self) -> tuple[Path, ...]:
        """The directories with plugins, in the order of the search."""
        if self.plugins is not None:
            return self.plugins
        return self.directory / "plugins", self.directory.parent / "plugins"

    @property
    def log_path(self) -> Path:
        """The log file."""
        return self.log_file if self.log_file is not None else self.directory / "node.log"

    def with_overrides(self, settings: Mapping[str, object], spell: Callable[[str], str] = str) -> NodeConfig:
        """Return a copy of this node configuration with new values for the given settings.

        Strings are converted to each setting's type, and invalid settings raise ConfigError. For the error
        message, ``spell`` turns a setting's name into the form that the user wrote, such as a flag.
        """
        return merge_sources([SettingsSource(msgspec.structs.asdict(self)), SettingsSource(settings, spell)])

    @property
    def socket_path(self) -> Path:
        """The unix socket of the Engine API."""
        return self.socket if self.socket is not None else self.directory / "docker.sock"


def machine_effect_of(setting: str) -> MachineEffect | None:
    """Return what a setting does outside the emulation; None if it does nothing there, or is unknown."""
    kinds = {name: field.type for name, field in _fields_by_name().items()}
    annotations = get_args(kinds.get(setting))
    return next((effect for effect in annotations if isinstance(effect, MachineEffect)), None)


def _check_route(subnet: str, via: str, lan: ipaddress.IPv4Network) -> None:
    if ipaddress.IPv4Address(via) not in lan:
        raise InvalidSetting("lan_routes", f": {via} is not on the LAN; give the address of a host in {lan}")
    if ipaddress.ip_network(subnet) == lan:
        raise InvalidSetting("lan_routes", f": {subnet} is the LAN itself, and needs no route")


def _check_pool(key: str, pool: AddressPool) -> None:
    try:
        has_ipv6 = key == "default_address_pools" and ":" in pool.base  # a swarm has none
        base = ipaddress.IPv6Network(pool.base) if has_ipv6 else ipaddress.IPv4Network(pool.base)
    except ValueError as error:
        raise InvalidSetting(key, f': address pool "{pool.base}": {error}') from None
    if has_ipv6 and (base.network_address.is_unspecified or base.is_multicast or base.is_link_local):
        raise InvalidSetting(key, f": {pool.base} is reserved; choose a pool such as fd00:1::/48")
    longest = 126 if has_ipv6 else min(32, base.prefixlen + POOL_BITS_MAX)
    if not base.prefixlen <= pool.size <= longest:
        raise InvalidSetting(
            key,
            f": {pool.base} cannot be cut into subnets of /{pool.size}; choose between "
            f"/{base.prefixlen} and /{longest}",
        )


Complete = Callable[[dict[str, Any]], dict[str, Any]]


@dataclass(frozen=True, slots=True)
class SettingsSource:
    """The node settings from one source, such as a file, the environment or the command line.

    For error messages, ``spell`` turns a setting's name into the flag or variable that the user wrote.
    """

    settings: Mapping[str, Any]
    spell: Callable[[str], str] = str
    place: str = ""


def load(
    file: Path | None = None,
    environment: Mapping[str, str] | None = None,
    flags: Mapping[str, Any] | None = None,
    *,
    complete: Complete = dict,
) -> NodeConfig:
    """Load a node's config from a JSON file, SHOAL_NODE_* environment variables and command-line flags.

    Flags override variables, which override the file. The callback ``complete`` fills in the settings that
    depend on the machine (node/edge/sockets/address_discovery.py). Raises ConfigError.
    """
    variables = {
        name.removeprefix(ENVIRONMENT_PREFIX).lower(): text
        for name, text in (environment or {}).items()
        if name.startswith(ENVIRONMENT_PREFIX)
    }
    given = {key: value for key, value in (flags or {}).items() if value is not None}
    return merge_sources(
        [
            SettingsSource({} if file is None else _read_settings_file(file), place=f"{file}: "),
            SettingsSource(variables, _environment_variable_name),
            SettingsSource(given, _flag_name),
        ],
        complete,
    )


def _environment_variable_name(key: str) -> str:
    return f"{ENVIRONMENT_PREFIX}{key.upper()}"


def _flag_name(key: str) -> str:
    return f"--{REPEATED.get(key, key).replace('_', '-')}"


def _read_settings_file(file: Path) -> dict[str, Any]:
    try:
        settings = json.loads(decode_text(file.read_bytes()))
    except OSError as error:
        raise ConfigError(f"{file}: it cannot be read: {error.strerror}") from None
    except TextDecodeError as error:
        raise ConfigError(f"{file}: {error}") from None
    except (ValueError, RecursionError) as error:
        raise ConfigError(f"{file}: it is not JSON: {error}") from None
    if not isinstance(settings, dict):
        raise ConfigError(f'{file}: expected settings such as {{"name": "node-1"}}')
    try:
        USER_FILE.require_readable_version(settings.pop(MARK, FIRST), file)
    except UnknownFormat as error:
        raise ConfigError(str(error)) from None
    return settings


@functools.cache
def _fields_by_name() -> Mapping[str, msgspec.structs.FieldInfo]:
    """Return the fields of NodeConfig. msgspec would evaluate their annotations for each simulated node."""
    return {field.name: field for field in msgspec.structs.fields(NodeConfig)}


def merge_sources(sources: Sequence[SettingsSource], complete: Complete = dict) -> NodeConfig:
    """Build a node's config from several sources of settings; later sources override earlier sources.

    Raises a ConfigError that lists every invalid setting.
    """
    known = _fields_by_name()
    newest = {STORED_KEYS.get(name, name): (source, name) for source in sources for name in source.settings}
    written = {key: f"{source.place}{source.spell(name)}" for key, (source, name) in newest.items()}
    problems: list[str] = []
    settings: dict[str, Any] = {}
    for key, (source, name) in newest.items():
        if key not in known:
            problems.append(f"{written[key]}: {unknown_setting_message(key, known, source.spell)}")
            continue
        value, kind = source.settings[name], known[key].type
        try:
            settings[key] = convert_to_setting_type(value, kind)
            if key in EXPECTED and settings[key] != AUTO and not EXPECTED[key].holds(settings[key]):
                raise ValueError(value)
        except ValueError:
            problems.append(f"{written[key]}: {invalid_value_message(key, kind, value)}")
    for key, field in known.items():
        if field.required and key not in newest:
            problems.append(
                f"{key}: it is missing; set {_environment_variable_name(key)} or give {_flag_name(key)}"
            )
    if problems:
        raise ConfigError("\n".join(problems))
    try:
        whole = complete(settings)
        return NodeConfig(
            **{key: convert_to_setting_type(value, known[key].type) for key, value in whole.items()}
        )
    except InvalidSetting as error:
        raise ConfigError(written.get(error.key, error.key) + error.rest) from None

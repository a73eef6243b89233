"""Says what Shoal does with each key of the Compose specification, and finds the keys that it refuses.

A key that is not listed here is refused, so a later Compose cannot bring one that is dropped unnoticed.
tests/shoal/docker/test_compose_keys.py compares the list with the schema of the newest Compose. Single values
that hosts reject are in refusals.py.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import Enum, auto

from shoal.docker.compose.names import Model


class Support(Enum):
    """What becomes of a key that Shoal accepts."""

    HONOURED = auto()
    """It acts as under `docker compose up`, apart from the differences that the manual names."""
    INERT = auto()
    """It has no effect on the containers of `docker compose up` with the classic builder on Linux either."""
    LIMIT = auto()
    """It is a limit that hosts apply if the machine can; see node/edge/oci/supported.py."""


@dataclass(frozen=True, slots=True)
class Refused:
    """A key that Shoal refuses, with all keys in it."""

    reason: str
    """It follows the word "which"."""


type Keys = Mapping[str, Support | Refused | Keys]
"""The keys of an object, or of each object in a list. ``ANY`` stands for the names that the user chooses."""
ANY = "*"
REMOVE = "remove it, or reset it in a further Compose file"
UNKNOWN = Refused(f"this version of Shoal does not know: {REMOVE}")


def _honoured(names: str) -> Keys:
    return dict.fromkeys(names.split(), Support.HONOURED)


def _inert(names: str) -> Keys:
    return dict.fromkeys(names.split(), Support.INERT)


def _limits(names: str) -> Keys:
    return dict.fromkeys(names.split(), Support.LIMIT)


def _refused(names: str, reason: str, advice: str = REMOVE) -> Keys:
    return dict.fromkeys(names.split(), Refused(f"{reason}: {advice}"))


_LACKING = "emulated hosts lack"
_MODELS = _refused("models", "needs Docker Model Runner", "run the model's server as a service")
_FILE_REFERENCE = _honoured("source target uid gid mode")
_ULIMITS = {ANY: _honoured("soft hard")}
_COMMAND = "command user privileged working_dir environment"
_UPDATE = _inert("parallelism delay failure_action monitor max_failure_ratio order")

_CONTAINER: Keys = {
    **_honoured("""
        annotations cap_add cap_drop cgroup command dns dns_opt dns_search domainname entrypoint environment
        extra_hosts group_add hostname image init ipc isolation label_file labels mac_address network_mode pid
        platform privileged pull_policy pull_refresh_after read_only runtime security_opt shm_size
        stop_grace_period stop_signal sysctls tmpfs use_api_socket user uts volumes_from working_dir
    """),
    **_limits("""
        cpu_period cpu_quota cpu_shares cpus cpuset mem_limit mem_reservation mem_swappiness memswap_limit
        oom_kill_disable oom_score_adj pids_limit
    """),
    **_inert("cpu_count cpu_percent userns_mode"),
    **_refused("cgroup_parent cpu_rt_period cpu_rt_runtime device_cgroup_rules", _LACKING),
    **_refused("gpus", "asks for a GPU, and emulated hosts have none"),
    **_refused("storage_opt", "needs XFS with quotas", "use a tmpfs with a size, or the fault `disk`"),
    **_MODELS,
    "blkio_config": {
        **dict.fromkeys(
            ("device_read_bps", "device_read_iops", "device_write_bps", "device_write_iops"),
            _limits("path rate"),
        ),
        **_refused("weight weight_device", _LACKING),
    },
    "configs": _FILE_REFERENCE,
    "credential_spec": _inert("config file registry"),
    "devices": _honoured("source target permissions"),
    "env_file": _honoured("path format required"),
    "logging": _honoured("driver options"),
    "networks": {
        ANY: _honoured("""
            aliases driver_opts gw_priority interface_name ipv4_address ipv6_address link_local_ips
            mac_address priority
        """)
    },
    "secrets": _FILE_REFERENCE,
    "ulimits": _ULIMITS,
    "volumes": {
        **_honoured("type source target read_only"),
        **_inert("consistency"),
        **_refused("image", _LACKING, "copy the files in a Dockerfile"),
        "bind": {**_honoured("propagation create_host_path recursive"), **_inert("selinux")},
        "tmpfs": _honoured("size mode"),
        "volume": _honoured("labels nocopy subpath"),
    },
}
"""The keys that a service shares with its `pre_start` hooks."""

_BUILD: Keys = {
    **_honoured(
        "args context dockerfile extra_hosts isolation labels network no_cache platforms pull tags target"
    ),
    **_inert("cache_from cache_to entitlements provenance sbom"),
    **_refused(
        "additional_contexts no_cache_filter privileged secrets shm_size ssh ulimits",
        "needs BuildKit",
        "add `image`, and run docker compose build",
    ),
    **_refused("dockerfile_inline", "needs BuildKit", "put it into a file"),
}
NEED_BUILDKIT = tuple(key for key, support in _BUILD.items() if isinstance(support, Refused))
"""The keys under `build` that Compose refuses or drops for the classic builder."""

_DEPLOY: Keys = {
    **_honoured("mode replicas"),
    **_inert("endpoint_mode labels"),
    "placement": {**_honoured("constraints max_replicas_per_node"), "preferences": _honoured("spread")},
    "resources": {
        "limits": _limits("cpus memory pids"),
        "reservations": {
            **_limits("memory"),
            **_inert("cpus"),
            **_refused("devices", "asks for a GPU or another device, and emulated hosts have none"),
            "generic_resources": {"discrete_resource_spec": _inert("kind value")},
        },
    },
    "restart_policy": {**_honoured("condition max_attempts"), **_inert("delay window")},
    "rollback_config": _UPDATE,
    "update_config": _UPDATE,
}

_SERVICE: Keys = {
    **_CONTAINER,
    **_honoured("container_name expose external_links links profiles restart scale stdin_open tty"),
    **_inert("attach"),
    **_refused("provider", "needs a program outside the hosts", "give the service an image instead"),
    "build": _BUILD,
    "depends_on": {ANY: {**_honoured("condition required"), **_inert("restart")}},
    "deploy": _DEPLOY,
    "develop": {
        "watch": {**_inert("action ignore include initial_sync path target"), "exec": _inert(_COMMAND)}
    },
    "extends": _honoured("file service"),
    "healthcheck": _honoured("disable interval retries start_interval start_period test timeout"),
    "ports": {**_honoured("host_ip protocol published target"), **_inert("app_protocol mode name")},
    "post_start": _honoured(_COMMAND),
    "pre_start": {
        **_CONTAINER,
        **_refused("per_replica", "Compose does not support yet"),
        # Only what a service has gets a private copy, a place on the right host, or a name of the run.
        **_refused(
            "configs ipc logging network_mode pid secrets use_api_socket volumes volumes_from",
            "Shoal applies only to a service",
            "move it to the service, from which the hook inherits it",
        ),
    },
    "pre_stop": _honoured(_COMMAND),
}

_EXTERNAL = _honoured("name")
_FILE: Keys = {
    **_honoured("environment file"),
    **_inert("labels name"),
    **_refused("template_driver", "needs a swarm"),
    **_refused("external", "needs a swarm", "Compose needs a file or a variable for it"),
}

PROJECT: Keys = {
    **_honoured("name"),
    **_inert("version"),
    **_MODELS,
    **_refused("jobs", "Shoal does not run", "make each a service, with `profiles` if it should not start"),
    "configs": {ANY: {**_FILE, **_honoured("content")}},
    "include": _honoured("env_file path project_directory"),
    "networks": {
        ANY: {
            **_honoured("attachable driver driver_opts enable_ipv4 enable_ipv6 internal labels name"),
            "external": _EXTERNAL,
            "ipam": {
                **_honoured("driver options"),
                "config": _honoured("aux_addresses gateway ip_range subnet"),
            },
        }
    },
    "secrets": {ANY: {**_FILE, **_refused("driver driver_opts", "needs a swarm")}},
    "services": {ANY: _SERVICE},
    "volumes": {ANY: {**_honoured("driver driver_opts labels name"), "external": _EXTERNAL}},
}


def describe_refused_keys(model: Model) -> Iterator[str]:
    """Yield a message for each key of a project that Shoal refuses, or does not know."""
    for path, refused in _refused_keys(model, PROJECT, ()):
        match path:
            case ("services", service, *rest) if rest:
                yield f"{service} has {'.'.join(rest)}, which {refused.reason}"
            case _:
                yield f"the project has {'.'.join(path)}, which {refused.reason}"


def _refused_keys(
    value: object, keys: Keys, path: tuple[str, ...]
) -> Iterator[tuple[tuple[str, ...], Refused]]:
    if isinstance(value, list):
        for item in value:
            yield from _refused_keys(item, keys, path)
    elif isinstance(value, Mapping):
        for key, inner in value.items():
            is_extension = key.startswith("x-") and ANY not in keys
            support = keys.get(key, keys.get(ANY, UNKNOWN))
            if is_extension or not inner:
                continue
            if isinstance(support, Refused):
                yield (*path, key), support
            elif not isinstance(support, Support):
                yield from _refused_keys(inner, support, (*path, key))

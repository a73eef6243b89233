"""What crun is told about a container: rights, limits, kernel settings."""

import json
from typing import Any

import pytest

from shoal.node.api.fields import JsonFieldReader
from shoal.node.api.parse_container import parse_container_spec
from shoal.node.edge.oci.confinement import allowed_capabilities, compute_security_settings
from shoal.node.edge.oci.machine import MachineProperties
from shoal.node.edge.oci.settings import (
    build_oci_rlimits,
    cgroup_limits,
    device_mappings,
    pid_limit_hooks,
    validated_sysctls,
)
from shoal.node.edge.oci.supported import drop_unsupported_options
from shoal.node.errors import Failed, InvalidParameter
from shoal.node.model.container import ContainerSpec
from shoal.node.runtime.capabilities import ALL, DEFAULT

USERS = MachineProperties()
ROOTS = MachineProperties(has_root=True)
OLD = MachineProperties(kernel=(6, 1))


def spec(**host_config: Any) -> ContainerSpec:
    return ContainerSpec(image="host", host_config=host_config)


@pytest.mark.parametrize(
    ("host_config", "expected"),
    [
        ({}, set(DEFAULT)),
        ({"CapAdd": ["net_admin"], "CapDrop": ["CAP_MKNOD"]}, {*DEFAULT, "NET_ADMIN"} - {"MKNOD"}),
        ({"CapDrop": ["ALL"], "CapAdd": ["CHOWN"]}, {"CHOWN"}),
        ({"CapAdd": ["all"], "CapDrop": ["SYS_ADMIN"]}, set(ALL) - {"SYS_ADMIN"}),
        ({"Privileged": True}, set(ALL)),
    ],
)
def test_capabilities_are_those_of_the_engine(host_config: dict[str, Any], expected: set[str]) -> None:
    assert set(allowed_capabilities(host_config, USERS)) == expected


def test_an_unknown_capability_is_refused() -> None:
    with pytest.raises(InvalidParameter, match=r'^invalid CapDrop: unknown capability: "CAP_FOO"$'):
        allowed_capabilities({"CapDrop": ["foo"]}, USERS)


def refused_calls(filter_: Any) -> set[str]:
    return {name for rule in filter_["syscalls"] if "args" not in rule for name in rule["names"]}


def test_system_calls_follow_the_capabilities() -> None:
    plain = refused_calls(compute_security_settings(spec(), USERS).seccomp)
    assert {"mount", "unshare", "keyctl", "bpf", "clone3", "init_module"} <= plain
    assert not {"chroot", "clone", "ptrace", "socket"} & plain
    admin = refused_calls(compute_security_settings(spec(CapAdd=["SYS_ADMIN"]), USERS).seccomp)
    assert not {"mount", "unshare", "bpf", "clone3"} & admin
    assert {"keyctl", "init_module"} <= admin
    assert compute_security_settings(spec(Privileged=True), USERS).seccomp is None
    assert compute_security_settings(spec(SecurityOpt=["seccomp=unconfined"]), USERS).seccomp is None


def test_a_profile_of_the_users_own_is_resolved() -> None:
    """Its rules depend on capabilities, processor and kernel."""
    profile = {
        "defaultAction": "SCMP_ACT_ERRNO",
        "archMap": [{"architecture": "SCMP_ARCH_X86_64", "subArchitectures": ["SCMP_ARCH_X86"]}],
        "syscalls": [
            {"names": ["read"], "action": "SCMP_ACT_ALLOW"},
            {"name": "mount", "action": "SCMP_ACT_ALLOW", "includes": {"caps": ["CAP_SYS_ADMIN"]}},
            {"names": ["ptrace"], "action": "SCMP_ACT_ALLOW", "includes": {"minKernel": "4.8"}},
            {"names": ["clone3"], "action": "SCMP_ACT_ERRNO", "excludes": {"arches": ["amd64"]}},
        ],
    }
    found = compute_security_settings(spec(SecurityOpt=[f"seccomp={json.dumps(profile)}"]), USERS).seccomp
    assert found == {
        "defaultAction": "SCMP_ACT_ERRNO",
        "architectures": ["SCMP_ARCH_X86_64", "SCMP_ARCH_X86"],
        "syscalls": [
            {"names": ["read"], "action": "SCMP_ACT_ALLOW"},
            {"names": ["ptrace"], "action": "SCMP_ACT_ALLOW"},
        ],
    }
    with pytest.raises(InvalidParameter, match=r"^Decoding seccomp profile failed: "):
        compute_security_settings(spec(SecurityOpt=["seccomp=default"]), USERS)


def test_only_with_net_admin_a_container_changes_its_network_settings() -> None:
    assert "/proc/sys" in compute_security_settings(spec(), USERS).readonly_paths
    changed = compute_security_settings(spec(CapAdd=["NET_ADMIN"]), USERS).readonly_paths
    assert "/proc/sys/kernel" in changed
    assert not {"/proc/sys", "/proc/sys/net"} & set(changed)


def test_containers_of_root_cannot_change_the_machine() -> None:
    wanted = spec(Privileged=True, MaskedPaths=[], ReadonlyPaths=[])
    opened, closed = compute_security_settings(wanted, USERS), compute_security_settings(wanted, ROOTS)
    assert (opened.masked_paths, opened.readonly_paths) == ((), ())
    assert "/proc/kcore" in closed.masked_paths
    assert "/proc/sys/kernel" in closed.readonly_paths
    assert not {"SYS_ADMIN", "SYS_PTRACE"} & {*closed.capabilities}
    assert drop_unsupported_options(wanted, ROOTS)[1] == [
        "The container does not get the capability SYS_ADMIN, SYS_PTRACE: it could change this machine, "
        "because root has started Shoal"
    ]


def test_limits_without_control_groups_are_discarded_with_the_engines_warnings() -> None:
    left, warnings = drop_unsupported_options(spec(Memory=100 << 20, MemorySwap=200 << 20, PidsLimit=5), OLD)
    assert left.host_config == {}
    assert warnings == [
        "Your kernel does not support memory limit capabilities or the cgroup is not mounted. "
        "Limitation discarded.",
        "Your kernel does not support PIDs limit capabilities or the cgroup is not mounted. "
        "PIDs limit discarded.",
    ]


def test_limits_that_an_update_leaves_as_they_are_need_no_support() -> None:
    unchanged = spec(Memory=0, CpusetCpus="", BlkioWeight=0, BlkioWeightDevice=None)
    left, warnings = drop_unsupported_options(unchanged, OLD)
    assert (left.host_config, warnings) == ({}, [])


def test_control_groups_limit_what_they_can() -> None:
    machine = MachineProperties(controllers=("cpu", "memory", "pids"))
    left, warnings = drop_unsupported_options(
        spec(Memory=100 << 20, NanoCpus=5 * 10**8, CpusetCpus="0", PidsLimit=7), machine
    )
    assert warnings == ["Your kernel does not support cpuset or the cgroup is not mounted. Cpuset discarded."]
    assert cgroup_limits(left.host_config, machine) == {
        "memory": {"limit": 100 << 20},
        "cpu": {"period": 100_000, "quota": 50_000},
        "pids": {"limit": 7},
    }
    assert pid_limit_hooks(left.host_config, machine) == {}


def test_pids_limit_minus_one_lifts_the_default_limit() -> None:
    machine = MachineProperties(controllers=("pids",))
    created = parse_container_spec(JsonFieldReader({"Image": "alpine", "HostConfig": {"PidsLimit": -1}}))
    assert cgroup_limits({}, machine) == {"pids": {"limit": 2048}}
    for host_config in (created.host_config, {"PidsLimit": 0}):  # `docker update` stores 0
        assert cgroup_limits(host_config, machine) == {"pids": {"limit": -1}}
        assert pid_limit_hooks(host_config, USERS) == {}
    assert drop_unsupported_options(created, OLD)[1] == []


def test_processes_are_limited_by_their_numbers_or_for_all_containers_together() -> None:
    (hook,) = pid_limit_hooks({"PidsLimit": 5}, USERS)["createContainer"]
    assert "echo 305 >" in hook["args"][2]
    assert build_oci_rlimits({}, USERS) == []
    assert pid_limit_hooks({}, OLD) == {}
    assert build_oci_rlimits({}, OLD) == [{"type": "RLIMIT_NPROC", "soft": 2048, "hard": 2048}]


def test_nobody_raises_the_limits_of_the_machine() -> None:
    wanted = [{"Name": "nofile", "Soft": 100, "Hard": -1}, {"Name": "core", "Soft": -1, "Hard": -1}]
    machine = MachineProperties(ulimits={"nofile": 1000})
    left, warnings = drop_unsupported_options(spec(Ulimits=wanted), machine)
    assert warnings == ["The limit nofile is 1000: this machine allows no more"]
    unlimited = 2**64 - 1
    assert build_oci_rlimits(left.host_config, machine) == [
        {"type": "RLIMIT_NOFILE", "soft": 100, "hard": 1000},
        {"type": "RLIMIT_CORE", "soft": unlimited, "hard": unlimited},
    ]


def test_only_settings_that_a_container_has_for_itself_are_set() -> None:
    fine = {"net.ipv4.ip_forward": "1", "kernel.msgmax": "10", "fs.mqueue.msg_max": "5"}
    assert validated_sysctls({"Sysctls": fine}) == fine
    with pytest.raises(Failed, match=r'sysctl "vm\.swappiness" is not in a separate kernel namespace$'):
        validated_sysctls({"Sysctls": {"vm/swappiness": "1"}})


@pytest.mark.parametrize(
    ("host_config", "words"),
    [
        ({"Devices": [{"PathOnHost": "/dev/sda"}]}, "^cannot give /dev/sda to a container: "),
        (
            {"DeviceRequests": [{"Count": -1, "Capabilities": [["gpu"]]}]},
            r'^could not select device driver "" with capabilities: \[\[gpu\]\]$',
        ),
    ],
)
def test_the_machines_devices_stay_its_own(host_config: dict[str, Any], words: str) -> None:
    with pytest.raises(Failed, match=words):
        device_mappings(host_config)

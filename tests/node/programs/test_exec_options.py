"""Stubs honour the options of `docker exec` and `docker run`, or Shoal says that they do not."""

import pytest

from shoal.node.model.container import ContainerSpec, ExecSpec
from tests.shoal.engines.simulator.play import play

ROUTE = "ip route add 10.78.0.0/24 via 172.17.0.9"
REFUSED = "ip: RTNETLINK answers: Operation not permitted\n"


def printed_by(*commands: ExecSpec, **container_options) -> list[str]:
    """Run the commands in one new container, and return the output of each."""
    outputs = []

    async def scenario(world):
        agent = world.running_agent("node-1")
        spec = ContainerSpec(image="alpine", command=("sleep", "infinity"), **container_options)
        identity, _ = await agent.containers.create("box", spec)
        await agent.containers.start(identity)
        for command in commands:
            terminal = await agent.execs.start(await agent.execs.create("box", command), console_size=(0, 0))
            outputs.append("".join([output.data.decode() async for output in terminal]))

    play(scenario, nodes=1, swarm=False)
    return outputs


def shell(text: str, **options) -> ExecSpec:
    return ExecSpec(command=("sh", "-c", text), attach_stdout=True, attach_stderr=True, **options)


def test_privileged_holds_for_one_command_of_root_and_its_children():
    assert printed_by(
        shell(ROUTE),
        shell(ROUTE, privileged=True, user="nobody"),
        shell(f"true | timeout 5 sh -c '{ROUTE}'", privileged=True),
        shell("ip route del 10.78.0.0/24"),
        shell("ip route | grep -c 10.78.0.0"),
        host_config={"CapDrop": ["ALL"]},
    ) == [REFUSED, REFUSED, "", REFUSED, "1\n"]


@pytest.mark.parametrize(
    ("host_config", "output"),
    [
        ({"Privileged": True}, ""),
        ({"CapAdd": ["ALL"]}, ""),
        ({"CapAdd": ["ALL"], "CapDrop": ["NET_ADMIN"]}, REFUSED),
        ({"CapAdd": ["cap_net_admin"], "CapDrop": ["ALL"]}, ""),
    ],
)
def test_a_command_has_the_capabilities_of_its_container(host_config, output):
    assert printed_by(shell(ROUTE), host_config=host_config) == [output]


def test_user_folder_terminal_and_variables_are_those_of_docker():
    assert printed_by(
        shell("whoami; pwd; echo $HOME $A", user="nobody", working_directory="/tmp", environment=("A=2",)),
        shell("env | grep -c ^A=", environment=("A",)),
        shell("echo $TERM", tty=True),
        environment=("A=1", "HOME=/chosen"),
    ) == ["nobody\n/tmp\n/chosen 2\n", "0\n", "xterm\r\n"]


@pytest.mark.parametrize(
    ("host_config", "ignored"),
    [
        ({"CapAdd": ["NET_ADMIN", "NET_RAW"], "IpcMode": "private", "Init": False}, ""),
        ({"CapAdd": ["ALL"], "CapDrop": ["NET_ADMIN"]}, ""),
        ({"CapAdd": ["SYS_TIME"], "CapDrop": ["NET_RAW"]}, "--cap-add, --cap-drop"),
        (
            {"Init": True, "IpcMode": "host", "SecurityOpt": ["no-new-privileges"]},
            "--init, --ipc, --security-opt",
        ),
    ],
)
def test_only_ignored_options_get_a_warning(host_config, ignored):
    async def scenario(world):
        spec = ContainerSpec(image="alpine", host_config=host_config)
        _, warnings = await world.running_agent("node-1").containers.create("box", spec)
        named = [warning.partition(": ")[2] for warning in warnings if warning.startswith("Without effect")]
        assert "".join(named) == ignored

    play(scenario, nodes=1, swarm=False)

"""A script starts a Compose project with a real Redis, aims at its master, and counts what it loses."""

import shutil

import pytest

import shoal

PROJECT = """
services:
  redis:
    image: host
    command: [redis-server, --protected-mode, "no", --save, "", --dir, /tmp, --repl-diskless-sync-delay, "0"]
    healthcheck: {test: [CMD, redis-cli, ping], interval: 200ms, retries: 300}
    restart: always
    deploy: {replicas: 3}
"""
NAMES = ["redis", "redis-2", "redis-3"]


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("redis-server"), reason="needs the package redis-server")
def test_a_demoted_master_loses_what_it_confirmed_meanwhile(lab_home, tmp_path):
    (tmp_path / "compose.yaml").write_text(PROJECT)
    with shoal.live(nodes=2) as swarm:
        project = swarm.compose(tmp_path / "compose.yaml", place={"redis": ["node-2", "node-1"]})
        assert [project[name].host for name in NAMES] == ["node-2", "node-1", "node-2"]
        first, second, third = (project[name] for name in NAMES)

        def follow(leader, *followers):
            for follower in followers:
                follower.execute("redis-cli", "replicaof", leader.addresses[0], "6379")
            for follower in followers:
                swarm.wait_until(
                    lambda follower=follower: "link_status:up" in follower.execute("redis-cli", "info").text
                )

        def members(container):
            return set(container.execute("redis-cli", "smembers", "s").text.split())

        follow(second, first, third)
        swarm.watch("role", NAMES, ["redis-cli", "role"], pattern="master|slave")
        with pytest.raises(shoal.Undecided, match="2 containers have role=slave"):
            swarm.find("role=slave")
        # Replicas answer READONLY, and redis-cli exits with 0: that confirms nothing.
        add, read = ["redis-cli", "sadd", "s", "{value}"], ["redis-cli", "smembers", "s"]
        load = swarm.workload("set", NAMES, add=add, read=read, clients=1, timeout=30, settle=3)
        swarm.wait_until(lambda: len(members(first)) > 3)

        swarm.do("partition", on=["role=master"], planes=["data"], seconds=600)
        first.execute("redis-cli", "replicaof", "no", "one")
        follow(first, third)
        swarm.do("wait", until="role=master", count=2)
        swarm.wait_until(lambda: len(members(second) - members(first)) > 3)
        second.execute("redis-cli", "replicaof", "127.0.0.1", "1")  # it confirms nothing more
        doomed = members(second) - members(first)
        swarm.heal()
        follow(first, second)
        result = load.finish()

    assert {str(operation.argument) for operation in result.operations if operation.is_lost} == doomed
    assert result.lost == len(doomed)
    assert result.sentence.startswith(f"{len(doomed)} of {result.confirmed} confirmed writes were lost")
    assert {
        operation.outcome for operation in result.operations if operation.said.startswith("READONLY")
    } == {"unknown"}

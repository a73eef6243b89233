"""examples/project, without a changed line: a web application, PostgreSQL, Redis and nginx."""

import json
import re
import shutil
from pathlib import Path

import pytest

from tests.node.images.originals import PROJECT
from tests.node.images.terminal import Terminal
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]


def page(laptop: Terminal) -> str:
    return laptop("curl -s -m 10 localhost:8080 || true")


def test_compose_up_on_one_host(laptop: Terminal) -> None:
    try:
        assert "Successfully installed" in laptop("docker compose up --build --wait", PROJECT)
        wait_until(lambda: "guests" in page(laptop))
        assert json.loads(laptop("curl -s -d name=Ada localhost:8080")) == {"guests": ["Ada"], "visits": 2}
        assert laptop("docker compose ps -a --services", PROJECT).split() == ["cache", "db", "proxy", "web"]
        assert laptop("docker compose run --rm console get visits 2>/dev/null", PROJECT) == "2"
        assert "Running in" not in laptop("docker compose down; docker compose up --build --wait", PROJECT)
        wait_until(lambda: "Ada" in page(laptop))
    finally:
        laptop("docker compose down -v -t 0", PROJECT)


def test_three_hosts_survive_a_partition_and_a_lost_host(laptop: Terminal, tmp_path: Path) -> None:
    shutil.copytree(PROJECT, project := tmp_path / "project")
    text = (
        (PROJECT.parents[1] / "docs/reference/experiments/compose-projects.md")
        .read_text()
        .partition("## By hand, on three hosts")[2]
    )
    try:
        laptop("unset DOCKER_HOST\n" + re.findall(r"```sh\n(.*?)```", text, re.DOTALL)[0], project)
        assert not (project / "compose.override.yaml").exists()
        wait_until(lambda: "guests" in page(laptop))
        laptop("curl -sf -d name=Grace localhost:8080; shoal chaos partition node-1,node-2 node-3 --for 5m")
        assert json.loads(page(laptop)) == {"guests": ["Grace"], "visits": None}
        laptop("shoal chaos heal; shoal kill node-2")
        assert "the database is away" in page(laptop)
        laptop("shoal restart node-2")
        wait_until(lambda: bool(re.search(r'"Grace"\],"visits":\d', page(laptop))))
    finally:
        files = "-f compose.yaml -f shoal-overlay.yaml"
        laptop(f"for n in 1 2 3; do on node-$n compose {files} down -v -t 0; done", project)


@pytest.mark.release
def test_a_scenario_plays_against_the_project(laptop: Terminal) -> None:
    said = laptop(f"shoal play {PROJECT}/lost-host.yaml --name default --report report.html")
    assert re.search("client -> proxy.* got HTTP 503", said)
    assert "db on node-2: down for" in said
    assert "503" in (laptop.folder / "report.html").read_text()
    assert "play" not in laptop(
        "for n in 1 2 3; do on node-$n ps -a; on node-$n volume ls; done; docker network ls"
    )


def test_a_scenario_waits_for_jobs_and_knows_replicas(sh: Terminal, tmp_path: Path) -> None:
    (tmp_path / "compose.yaml").write_text("""
        volumes: {data: {name: precious}}
        services:
          job: {image: base, command: [sh, -c, "sleep 1; A=done; echo $$A >/data/a"], volumes: ["data:/data"]}
          old: {image: base, command: [sleep, "99"], container_name: known}
          web:
            image: base
            command: [sh, -c, "cp /data/a / && sleep 99"]
            volumes: ["data:/data"]
            deploy: {replicas: 2}
            depends_on: {job: {condition: service_completed_successfully}}
    """)

    def play(more: str, shoal: str = "fails shoal") -> str:
        (tmp_path / "s.yaml").write_text(f"title: t\nnodes: 2\ncompose: compose.yaml\n{more}")
        return sh(f"{shoal} play s.yaml --name default", tmp_path)

    sh("docker volume create precious")
    command = "[sh, -c, 'ping -c1 known && cat /a']"
    step = f"timeline: [{{at: 0s, do: exec, container: web-2, command: {command}, prints: done}}]"
    play(step, "shoal")
    sh("docker volume rm precious")
    assert 'no container "web-3"' in play(step.replace("web-2", "web-3"))
    sh("docker save base | on node-2 load")
    assert "shared storage" in play(f"place: {{job: node-2}}\n{step}", "shoal")
    sh("on node-2 rmi base")
    assert 'there is no service "wbe"' in play("place: {wbe: node-2}")
    assert 'there is no service "wbe"' in sh("fails shoal sim s.yaml", tmp_path)


@pytest.mark.parametrize(
    ("network", "name"),
    [("driver: overlay, enable_ipv6: true", "IPv6")],
)
def test_what_is_not_offered_is_refused_by_name(
    sh: Terminal, tmp_path: Path, network: str, name: str
) -> None:
    (tmp_path / "compose.yaml").write_text(
        f"services: {{a: {{image: base}}}}\nnetworks: {{default: {{{network}}}}}"
    )
    assert re.search(f"{name}.* not supported", sh("fails docker compose -p refused up", tmp_path))


def test_compose_watch_brings_changes_into_the_container(sh: Terminal, tmp_path: Path) -> None:
    (tmp_path / "Dockerfile").write_text('FROM base\nCMD ["sleep", "99"]')
    watch = "develop: {watch: [{action: sync, path: src, target: /src}]}"
    (tmp_path / "compose.yaml").write_text(f"name: watched\nservices: {{a: {{build: ., {watch}}}}}")
    sh(  # Compose leaves a PID file in XDG_RUNTIME_DIR, and a later run can mistake it for a lock
        """mkdir src; XDG_RUNTIME_DIR=$PWD docker-compose watch &>log &
        trap 'kill $! || :; wait; cat log; docker compose down -t 0' EXIT
        until docker compose exec a cat /src/new; do kill -0 $!; date >src/new; sleep 1; done""",
        tmp_path,
    )


def played(sh: Terminal, folder: Path, services: str, more: str = "", shoal: str = "fails shoal") -> str:
    (folder / "compose.yaml").write_text(f"name: shop\nservices: {services}")
    (folder / "s.yaml").write_text(f"title: t\nnodes: 2\ncompose: compose.yaml\n{more}")
    return sh(f"{shoal} play s.yaml --name default", folder)


def test_services_use_the_images_names_and_networks_of_others(sh: Terminal, tmp_path: Path) -> None:
    (tmp_path / "Dockerfile").write_text('FROM alpine:built-in\nCMD ["sleep", "99"]')
    services = """
      db: {build: .}
      side: {image: shop-db, restart: always, network_mode: "service:db", volumes_from: [db]}
      web: {image: shop-db, links: ["db:database"]}
    """
    step = "{at: 0s, do: exec, container: web, command: [ping, -c1, database], within: 10s}"
    said = played(sh, tmp_path, services, f"place: {{web: node-2}}\ntimeline: [{step}]", "shoal")
    assert "PASSED" in said
    assert "Building db on node-1\nBuilding db on node-2\nStarting db on node-1\n" in said


def test_a_build_that_fails_shows_its_output(sh: Terminal, tmp_path: Path) -> None:
    (tmp_path / "Dockerfile").write_text("FROM base\nRUN echo lacks $((6 * 7)) >&2; false")
    said = played(sh, tmp_path, "{web: {build: .}}")
    assert "lacks 42" in said
    assert "docker compose build web has failed on node-1" in said
    assert "\x1b" not in said


def test_a_service_that_always_ends_is_given_up(sh: Terminal, tmp_path: Path) -> None:
    db = "image: base, restart: always, command: [sh, -c, 'echo NO PASSWORD; exit 3']"
    said = played(sh, tmp_path, f"{{db: {{{db}, healthcheck: {{test: 'true'}}}}}}")
    assert re.search(r"Waiting for db.*NO PASSWORD.*has ended \d+ times with exit code 3", said, re.DOTALL)


def test_a_service_without_restart_does_not_come_back(sh: Terminal, tmp_path: Path) -> None:
    services = """
      db: {image: "alpine:built-in", command: [sleep, "99"]}
      web: {image: "alpine:built-in", command: [sleep, "99"], restart: always}
    """
    more = "place: {db: node-2, web: node-2}\ntimeline: [{at: 0s, do: kill, node: node-2, for: 1s}]"
    said = played(sh, tmp_path, services, more)
    assert "db did not come back: it went down with node-2, and has no `restart:` policy" in said
    assert "web on node-2: running" in said
    assert "the timeline is over" in said
    assert "has recovered" not in said


def test_a_service_that_may_not_ping_counts_as_recovered(sh: Terminal, tmp_path: Path) -> None:
    services = '{db: {image: base, command: [sleep, "99"], user: app, cap_drop: [ALL]}}'
    step = "{at: 0s, do: pause, container: db, for: 10ms}"
    assert "PASSED" in played(
        sh, tmp_path, services, f"place: {{client: node-2}}\ntimeline: [{step}]", "shoal"
    )


def test_no_file_of_the_project_runs_as_a_part_of_shoal(sh: Terminal, tmp_path: Path) -> None:
    for module in ("asyncio", "secrets"):
        (tmp_path / f"{module}.py").write_text(f"open('{tmp_path}/has-run', 'w')")
    sh("trap 'shoal down --name here' EXIT; shoal up -d --name here --hosts 1 --no-swarm", tmp_path)
    assert not (tmp_path / "has-run").exists()


def test_a_placement_is_obeyed_and_each_fault_says_what_it_touched(sh: Terminal, tmp_path: Path) -> None:
    deploy = "{placement: {constraints: [node.hostname!=node-1]}, restart_policy: {delay: 1s}}"
    services = f"{{w: {{image: 'alpine:built-in', command: [sleep, '99'], deploy: {deploy}}}}}"
    more = """traffic: [{from: client, to: w, every: 200ms}]
timeline:
  - {at: 0s, do: exec, container: w, command: ["true"]}
  - {at: 0s, do: partition, groups: [[node-1], [node-2]], majority: false, for: 1s}
  - {at: 1500ms, do: delay, delay: 1ms, on: [node-2], planes: [data], for: 3s}
  - {at: 3500ms, do: kill, node: node-2, for: 1s}
"""
    said = played(sh, tmp_path, services, more, "shoal")
    assert "these keys have no effect: deploy.restart_policy.delay" in said
    assert "only honored" not in said
    assert "w-1 on node-2: down for" in said
    assert re.search(r"cut node-1 \| node-2 for 1s: touched \d+ packet", said)
    assert re.search(r"touched at least \d+ packets; node-2 went down during it", said)
    assert "touched 1 container" in said


def test_a_wrong_clock_for_a_real_program_is_no_pass(sh: Terminal, tmp_path: Path) -> None:
    (tmp_path / "s.yaml").write_text(
        "title: t\nnodes: 2\ncontainers: {db: {on: node-2, command: [sleep, '99']}}\n"
        "timeline: [{at: 0s, do: clock-skew, on: [node-2], offset: 1h, for: 100ms}]"
    )
    said = sh("shoal play s.yaml --name default || echo exit code $?", tmp_path)
    assert "cannot act here: the clock of real programs stays right" in said
    assert "exit code 3" in said

"""A Compose project that needs all its names, its addresses and a shared volume, on three hosts."""

import json
from pathlib import Path

COMPOSE = """
x-member: &member {image: "alpine:built-in", command: [sleep, "999"], stop_signal: KILL}
services:
  setup:
    <<: *member
    command: [sh, -c, "echo signed >/certs/ca; chown 1000 /certs/ca || true"]
    volumes: ["certs:/certs"]
  app:
    <<: *member
    depends_on: {setup: {condition: service_completed_successfully}}
    volumes: ["certs:/certs", "outer:/outer"]
    networks: {default: , lan-10.0: {ipv4_address: 10.0.0.2}}
    logging: {driver: loki, options: {loki-url: "http://logs"}}
    oom_score_adj: -500
  meta:
    <<: *member
    container_name: metastore
    volumes: ["certs:/certs", "outer:/outer"]
    networks: {lan-10.0: {ipv4_address: 10.0.0.3}}
  helper: {<<: *member, network_mode: "container:metastore", volumes_from: ["container:metastore:ro"]}
  worker: {<<: *member, deploy: {replicas: 3}}
networks:
  lan-10.0: {name: lake.example, ipam: {config: [{subnet: 10.0.0.0/16}]}}
volumes: {certs: , outer: {external: true}}
"""
REVERSE = r"nslookup $(ping -c1 %s | sed -n '1s/.*(\(.*\)).*/\1/p') | sed -n 's/.*name = //p'"
REVERSE_NAMES = {
    "shop-worker-1": "shop-worker-1.shop_default",
    "worker-2.play_default": "shop-worker-2.shop_default",
    "shop-worker-3.shop_default": "shop-worker-3.shop_default",
    "meta.lake.example": "metastore.lake.example",
}


def shell(container: str, script: str, prints: str) -> dict[str, object]:
    return {
        "do": "exec",
        "container": container,
        "command": ["sh", "-c", script],
        "prints_exactly": prints,
        "within": "30s",
    }


def write_spread_project(parent: Path) -> Path:
    """Write the project into the folder shop. Return a scenario that passes if it works as on one host."""
    steps = [shell("app", REVERSE % name, reverse) for name, reverse in REVERSE_NAMES.items()]
    steps += [
        shell("shop-app-1", "echo later >/outer/new; cat /certs/ca", "signed"),
        shell("helper", "cat /outer/new", "later"),
        {"do": "disconnect", "container": "metastore", "network": "lake.example"},
        {"do": "connect", "container": "meta", "network": "play_lan-10.0"},
        shell("app", REVERSE % "metastore", "metastore.lake.example"),
    ]
    scenario = {
        "title": "spread",
        "compose": "./compose.yaml",
        "place": {"app": "node-2", "meta": "node-3", "helper": "node-3", "worker": ["node-3", "node-1"]},
        "timeline": [{"at": "0s", **step} for step in steps],
    }
    (folder := parent / "shop").mkdir()
    (folder / "compose.yaml").write_text(COMPOSE)
    (folder / "spread.yaml").write_text(json.dumps(scenario))
    return folder / "spread.yaml"

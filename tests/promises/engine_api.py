"""A client of the Engine API that needs nothing of Shoal, so that it works with every release."""

import http.client
import json
import socket
import time
from contextlib import closing

TIMEOUT_S = 60


def request(path, method, target, body=None):
    """Return status and body of a request to the unix socket at ``path``."""
    with closing(http.client.HTTPConnection("docker")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(TIMEOUT_S)
        connection.sock.connect(str(path))
        content = body if body is None or isinstance(body, bytes) else json.dumps(body)
        connection.request(method, target, content, {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, response.read()


def call(path, method, target, body=None):
    """Return the decoded answer to a request that must succeed."""
    status, content = request(path, method, target, body)
    assert status < 400, f"{method} {target}: {content.decode()}"
    return json.loads(content) if content else None


def start(path, name, image, *command, **host_config):
    """`docker run -d` with a simulated program."""
    spec = {
        "Image": image,
        "Cmd": command,
        "Tty": True,
        "HostConfig": {"Runtime": "simulated", **host_config},
    }
    call(path, "POST", f"/containers/create?name={name}", spec)
    call(path, "POST", f"/containers/{name}/start")


def logs(path, name):
    """Return what a container has printed, without the headers of the streams."""
    _, content = request(path, "GET", f"/containers/{name}/logs?stdout=1&stderr=1")
    text = b""
    while content[:4] in (b"\1\0\0\0", b"\2\0\0\0"):
        end = 8 + int.from_bytes(content[4:8])
        text, content = text + content[8:end], content[end:]
    return (text + content).decode()


def until(condition, what):
    """Return the first true result of ``condition``."""
    deadline = time.monotonic() + TIMEOUT_S
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timeout: {what}"
        time.sleep(0.05)
    return result


def shown(path):
    """Return what a host shows of all that it stores. What a restart changes is left out."""

    def get(target):
        status, content = request(path, "GET", target)
        return json.loads(content) if status == 200 else {}  # 0.1.0 has no services and volumes

    def part(value, *keys):
        return {key: value[key] for key in keys if key in value}

    found = {"engine": part(get("/info"), "ID", "Name"), "swarm": part(get("/swarm"), "ID")}
    for resource in get("/containers/json?all=1"):
        whole = get(f"/containers/{resource['Id']}/json")
        if "com.docker.swarm.task" not in whole["Config"]["Labels"]:
            kept = part(whole, "Id", "Created", "Path", "Args", "Config", "HostConfig", "Mounts")
            networks = whole["NetworkSettings"]["Networks"].items()
            kept["Networks"] = {name: part(each, "Aliases", "IPAMConfig", "Links") for name, each in networks}
            if whole["HostConfig"]["RestartPolicy"]["Name"] != "always":
                kept |= {"State": whole["State"], "logs": logs(path, resource["Id"])}
            found[f"container {whole['Name']}"] = kept
    for resource in get("/networks"):
        found[f"network {resource['Name']}"] = {
            key: resource[key] for key in resource.keys() - {"Containers", "Peers"}
        }
    for kind in ("nodes", "services", "secrets", "configs"):
        for resource in get(f"/{kind}"):
            found[f"{kind} {resource['ID']}"] = part(resource, "CreatedAt", "Spec", "Endpoint")
    for resource in get("/volumes").get("Volumes") or ():
        found[f"volume {resource['Name']}"] = part(resource, "CreatedAt", "Driver", "Labels", "Options")
    for resource in get("/images/json"):
        if any("mine" in tag for tag in resource["RepoTags"]):
            found[f"image {resource['Id']}"] = part(
                get(f"/images/{resource['Id']}/json"), "RepoTags", "Config", "RootFS"
            )
    return found

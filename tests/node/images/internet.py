"""Two network namespaces: a laptop, and what stands for the internet.

laptop .1 --- .2  a name server; pypi.org and example.com, by HTTP and HTTPS
              .3  registry-1.docker.io
"""

import contextlib
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

from tests.e2e.room import ip, open_room
from tests.node.images.originals import originals, package_index
from tests.node.images.registries import publish, real_registry, settings
from tests.node.images.terminal import Terminal

LAPTOP, SERVER, REGISTRY = "203.0.113.1", "203.0.113.2", "203.0.113.3"
NAMES = {
    "pypi.org": SERVER,
    "example.com": SERVER,
    "registry-1.docker.io": REGISTRY,
    "laptop.example.org": LAPTOP,
}
WEB = """
daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {}
http {
    access_log off;
    server {
        listen SERVER:80; listen SERVER:443 ssl; ssl_certificate ../cert.pem; ssl_certificate_key ../key.pem;
        location = / { return 200 "hello $remote_addr\\n"; }
        location = /home { return 302 http://laptop.example.org:5000/; }
        location /v2/plain { return 307 http://example.com/; }
        location /v2/home { return 307 https://laptop.example.org:5000/; }
        location /v2/mapped { return 307 https://[::ffff:127.0.0.1]:5000/; }
        location /v2/six { return 307 https://[::1]:5000/; }
        location /v2/token {
            add_header WWW-Authenticate 'Bearer realm="https://169.254.7.7/"' always; return 401;
        }
        location /simple { root INDEX; autoindex on; }
        location / { root .; dav_methods PUT; client_max_body_size 0; client_body_temp_path .; }
    }
}
"""


@contextlib.contextmanager
def laptop_with_internet(folder: Path) -> Iterator[Terminal]:
    """Yield a terminal of the laptop. The web server has the files of FOLDER/internet."""
    names = ",".join(f"DNS:{name}" for name in NAMES)
    signing = (
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=internet -keyout key.pem -out cert.pem -addext"
    )
    subprocess.run([*signing.split(), f"subjectAltName={names}"], cwd=folder, check=True, capture_output=True)
    with real_registry(folder / "hub") as address:
        for name, made in originals((folder / "cert.pem").read_bytes()).items():
            publish(made, f"{address}/library/{name}")
    with open_room(["laptop", "internet"], folder, "203.0.113") as room:
        laptop, internet = room.machines
        ip("-n", internet.namespace, "address", "add", f"{REGISTRY}/24", "dev", "eth0")
        tls = {"certificate": "../cert.pem", "key": "../key.pem"}
        (internet.directory / "hub").write_text(
            json.dumps(settings(folder / "hub", f"{REGISTRY}:443", tls=tls))
        )
        (internet.directory / "web").write_text(
            WEB.replace("SERVER", SERVER).replace("INDEX", str(package_index()))
        )
        records = [f"--host-record={name},{address}" for name, address in NAMES.items()]
        internet.start("dnsmasq", "-d", "-C", "/dev/null", "--no-resolv", "--local=/#/", *records).until_said(
            "started"
        )
        internet.start("nginx", "-p", str(internet.directory), "-c", "web").until_said("getrlimit")
        internet.start("docker-registry", "serve", "hub").until_said("listening on")
        (folder / "resolv.conf").write_text(f"nameserver {SERVER}\n")
        mounting = f'mount --bind {folder}/resolv.conf /etc/resolv.conf && exec "$@"'
        inside = [
            "nsenter",
            f"--net=/run/netns/{laptop.namespace}",
            "unshare",
            "-m",
            "sh",
            "-c",
            mounting,
            "sh",
        ]
        terminal = Terminal(
            laptop.directory, inside, SHOAL_NODE_INTERNET="true", SSL_CERT_FILE=f"{folder}/cert.pem"
        )
        terminal("echo 0 65535 >/proc/sys/net/ipv4/ping_group_range")
        yield terminal

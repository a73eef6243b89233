"""Writes the small built-in images. All have BusyBox, and some add a real program with its libraries."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Mapping
from pathlib import Path

from shoal.advice.packages import install_command

from ...errors import Unavailable
from ...runtime.catalogue import Image
from .layers import write_executable, write_image_skeleton
from .programs import (
    DebianPackageCache,
    copy_program,
    find_installed_program,
    find_or_download_program,
    list_busybox_applets,
)

Writer = Callable[[Image, DebianPackageCache, Path], None]
"""A function that writes an image's files. It takes the image, the packages and the target folder."""

LINKS = {"bin": "usr/bin", "sbin": "usr/bin", "usr/sbin": "bin", "lib": "usr/lib", "lib64": "usr/lib64"}

HELLO = """\
#!/bin/sh
cat <<END

Hello from Shoal!
This message shows that your Docker host works: the docker CLI asked it for a container
($(hostname)), it made one, and this program ran in it.

END
"""

NGINX_FOLDERS = (
    "etc/nginx/conf.d",
    "usr/share/nginx/html",
    "var/cache/nginx",
    "var/lib/nginx",
    "var/log/nginx",
)
NGINX_CONF = """\
user root;
worker_processes 1;
pid /run/nginx.pid;
error_log /dev/stderr notice;

events {
    worker_connections 1024;
}

http {
    include /etc/nginx/mime.types;
    default_type application/octet-stream;
    log_format main '$remote_addr - $remote_user [$time_local] "$request" '
                    '$status $body_bytes_sent "$http_referer" '
                    '"$http_user_agent" "$http_x_forwarded_for"';
    access_log /dev/stdout main;
    sendfile on;
    keepalive_timeout 65;
    include /etc/nginx/conf.d/*.conf;
}
"""
"""The nginx.conf of the original image, but nginx runs as root, which may be a container's only user."""

NGINX_SITE = """\
server {
    listen 80;
    server_name localhost;
    root /usr/share/nginx/html;

    location = / {
        try_files /index.html @request;
    }
    location @request {
        default_type text/plain;
        set $here $server_addr;
        set $there $remote_addr;
        if ($server_addr ~ ":") {
            set $here "[$server_addr]";
            set $there "[$remote_addr]";
        }
        return 200 "Server name: $hostname
Server address: $here:$server_port
Client address: $there:$remote_port

$request
Host: $http_host
User-Agent: $http_user_agent
";
    }
}
"""
"""Without an index.html, the front page shows the server, the client and the request."""

REDIS_ENTRYPOINT = """\
#!/bin/sh
case "$1" in -*|*.conf) set -- redis-server "$@" ;; esac
case "$*" in
    *protected-mode*) ;;
    redis-server*) set -- "$@" --protected-mode no ;;
esac
exec "$@"
"""
"""As in the original image: bare options start the server, and protected mode is off."""


def write_busybox_image(image: Image, packages: DebianPackageCache, folder: Path) -> None:
    """Write an image that has BusyBox only."""
    write_image_skeleton(folder, image)
    for name in ("usr/bin", "usr/lib", "usr/lib64"):
        (folder / name).mkdir()
    for name, target in LINKS.items():
        (folder / name).symlink_to(target)
    busybox = find_or_download_program("busybox", "busybox-static", packages)
    copy_program(busybox, folder)
    for name in list_busybox_applets(busybox):
        (folder / "usr/bin" / name).symlink_to("busybox")


def _write_alpine_image(image: Image, packages: DebianPackageCache, folder: Path) -> None:
    write_busybox_image(image, packages, folder)
    message = "The built-in alpine has no packages. Get the original: docker pull alpine"
    write_executable(folder / "usr/bin/apk", f"#!/bin/sh\necho '{message}' >&2\nexit 1\n")


def _write_hello_world_image(image: Image, packages: DebianPackageCache, folder: Path) -> None:
    write_busybox_image(image, packages, folder)
    write_executable(folder / "hello", HELLO)


def _write_iperf3_image(image: Image, packages: DebianPackageCache, folder: Path) -> None:
    write_busybox_image(image, packages, folder)
    copy_program(find_or_download_program("iperf3", "iperf3", packages), folder)


def _write_nginx_image(image: Image, packages: DebianPackageCache, folder: Path) -> None:
    write_busybox_image(image, packages, folder)
    nginx = find_or_download_program("nginx", "nginx", packages)
    copy_program(nginx, folder)
    for name in ("bash", "curl"):  # people use them to look into the container, and in health checks
        if program := find_installed_program(name):
            copy_program(program, folder)
    for name in NGINX_FOLDERS:
        (folder / name).mkdir(parents=True)
    types = [path for root in (nginx.root, Path("/")) if (path := root / "etc/nginx/mime.types").is_file()]
    if not types:
        raise Unavailable(f"nginx lacks its file /etc/nginx/mime.types: {install_command('nginx-common')}")
    shutil.copy(types[0], folder / "etc/nginx")
    (folder / "etc/nginx/nginx.conf").write_text(NGINX_CONF)
    site = NGINX_SITE
    if Path("/proc/net/if_inet6").exists():  # as the original's entrypoint decides; localhost may be ::1
        site = site.replace("listen 80;", "listen 80;\n    listen [::]:80;")
    (folder / "etc/nginx/conf.d/default.conf").write_text(site)
    for name, stream in (("access.log", "stdout"), ("error.log", "stderr")):
        (folder / "var/log/nginx" / name).symlink_to(f"/dev/{stream}")
    write_executable(folder / "docker-entrypoint.sh", '#!/bin/sh\nexec "$@"\n')


def _write_redis_image(image: Image, packages: DebianPackageCache, folder: Path) -> None:
    write_busybox_image(image, packages, folder)
    # Debian's redis-server is a link to redis-check-rdb of redis-tools, a package that starts no service.
    server = find_installed_program("redis-server") or find_or_download_program(
        "redis-check-rdb", "redis-tools", packages
    )
    copy_program(server, folder, "redis-server")
    (folder / "usr/bin/redis-check-aof").symlink_to("redis-server")  # one program, which looks at its name
    copy_program(find_or_download_program("redis-cli", "redis-tools", packages), folder)
    (folder / "data").mkdir(exist_ok=True)
    write_executable(folder / "usr/bin/docker-entrypoint.sh", REDIS_ENTRYPOINT)


WRITERS: Mapping[str, Writer] = {
    "alpine": _write_alpine_image,
    "busybox": write_busybox_image,
    "hello-world": _write_hello_world_image,
    "networkstatic/iperf3": _write_iperf3_image,
    "nginx": _write_nginx_image,
    "redis": _write_redis_image,
}

"""Writes the files of the built-in nginx, so that configurations for the original image work with it.

The program is the machine's, whose distribution has compiled in other paths, and has put `stream` into a
module. A script in front of it, and a link, make up for that.
"""

import contextlib
import os
import re
import shlex
import shutil
import tempfile
from pathlib import Path

from shoal.system.advice.packages import install_command

from ..errors import Unavailable
from .commands import output_of
from .layers import write_executable
from .programs import DebianPackageCache, ProgramLocation

PROGRAM = "/usr/lib/nginx/nginx"
STREAM_PACKAGE = "libnginx-mod-stream"
STREAM_MODULE = "usr/lib/nginx/modules/ngx_stream_module.so"
STREAM_MODULE_PATHS = (STREAM_MODULE, "usr/lib64/nginx/modules/ngx_stream_module.so")
"""Where Debian and Fedora have it."""
TYPES = "etc/nginx/mime.types"
INCLUDED_FILES = ("fastcgi.conf", "fastcgi_params", "proxy_params", "scgi_params", "uwsgi_params")
TLS_FILES = ("etc/ssl/certs/ca-certificates.crt", "usr/lib/ssl/openssl.cnf")
FOLDERS = (
    "docker-entrypoint.d",
    "etc/nginx/conf.d",
    "etc/ssl/private",
    "usr/lib/nginx/modules",
    "usr/share/nginx/html",
    "var/cache/nginx",
    "var/log/nginx",
)
_TEMPORARY_FOLDER = re.compile(rb"--http-proxy-temp-path=/(var/lib/[\w/-]+)/[\w-]+")
_out_of_reach: set[DebianPackageCache] = set()

CONF = """\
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

SITE = """\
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

COMMAND = r"""#!/bin/sh
# Gives nginx the prefix and the modules of the original image.
read -r _ _ ids </proc/self/uid_map
if [ "$ids" = 1 ] && [ "$(wc -l </proc/self/uid_map)" = 1 ] && [ -w /etc/passwd ]; then
    # Without subordinate ids there is no other user for the workers.
    sed -i -E 's/^(nginx|nobody|www-data):x:[0-9]+:[0-9]+:/\1:x:0:0:/' /etc/passwd
    sed -i -E 's/^(nginx|nobody|nogroup|www-data):x:[0-9]+:/\1:x:0:/' /etc/group
fi
directives= is_directive=
for word; do  # nginx reads only the last -g
    shift
    if [ "$is_directive" ]; then directives=$word is_directive=; continue; fi
    case $word in
        -g) is_directive=yes ;;
        -g*) directives=${word#-g} ;;
        *) set -- "$@" "$word" ;;
    esac
done
"""
LOAD_STREAM = f"""\
grep -qs '^[^#]*ngx_stream_module' /etc/nginx/nginx.conf ||
    directives="load_module /{STREAM_MODULE}; $directives"
"""
MISS_STREAM = """! grep -qsE '^ *stream *([{{]|$)' /etc/nginx/nginx.conf || echo {advice} >&2\n"""
START = f'exec {PROGRAM} -p /etc/nginx/ ${{directives:+-g "$directives"}} "$@"\n'

ENTRYPOINT = """\
#!/bin/sh
set -e
if [ "$1" = nginx ] || [ "$1" = nginx-debug ]; then
    for name in $(ls -v /docker-entrypoint.d); do
        script=/docker-entrypoint.d/$name
        case $name in *.sh | *.envsh) ;; *) continue ;; esac
        if [ ! -x "$script" ]; then echo "$0: Ignoring $script, not executable"; continue; fi
        case $name in *.sh) "$script" ;; *) . "$script" ;; esac
    done
fi
exec "$@"
"""
RESOLVERS = """\
if [ "${NGINX_ENTRYPOINT_LOCAL_RESOLVERS:-}" ]; then
    NGINX_LOCAL_RESOLVERS=$(awk '$1 == "nameserver" { print $2 ~ ":" ? "[" $2 "]" : $2 }' /etc/resolv.conf)
    export NGINX_LOCAL_RESOLVERS="$(echo $NGINX_LOCAL_RESOLVERS)"
fi
"""
TEMPLATES = r"""#!/bin/sh
# Fills the environment's variables into templates, with the settings of the original image.
set -e
templates=${NGINX_ENVSUBST_TEMPLATE_DIR:-/etc/nginx/templates}
[ -d "$templates" ] || exit 0
names=$(awk 'BEGIN { for (name in ENVIRON) if (name ~ ENVIRON["NGINX_ENVSUBST_FILTER"]) print "$" name }')
fill() {
    find "$templates/" -follow -type f -name "*$1" | while read -r template; do
        name=${template#"$templates/"}
        output=$2/${name%"$1"}
        echo "${0##*/}: Running envsubst on $template to $output"
        mkdir -p "${output%/*}" && envsubst "$names" <"$template" >"$output" ||
            echo "${0##*/}: ERROR: $output is not writable" >&2
    done
}
fill "${NGINX_ENVSUBST_TEMPLATE_SUFFIX:-.template}" "${NGINX_ENVSUBST_OUTPUT_DIR:-/etc/nginx/conf.d}"
suffix=${NGINX_ENVSUBST_STREAM_TEMPLATE_SUFFIX:-.stream-template}
streams=${NGINX_ENVSUBST_STREAM_OUTPUT_DIR:-/etc/nginx/stream-conf.d}
if [ "$(find "$templates/" -follow -name "*$suffix")" ]; then
    fill "$suffix" "$streams"
    grep -qE '^\s*stream\s*[{]' /etc/nginx/nginx.conf ||
        echo "stream { include $streams/*.conf; }" >>/etc/nginx/nginx.conf || true
fi
"""
ENVSUBST = r"""#!/bin/sh
# envsubst [FORMAT] replaces $NAME and ${NAME} in its input: all of them, or those that FORMAT has.
exec awk 'BEGIN {
    variable = "[$]([A-Za-z_][A-Za-z0-9_]*|[{][A-Za-z_][A-Za-z0-9_]*[}])"
    all = ARGC == 1
    for (text = ARGV[1]; match(text, variable); text = substr(text, RSTART + RLENGTH)) wanted[name_in(text)]
    ARGC = 1
}
function name_in(text,  name) { name = substr(text, RSTART, RLENGTH); gsub("[${}]", "", name); return name }
{
    for (text = $0; match(text, variable); text = substr(text, RSTART + RLENGTH)) {
        name = name_in(text)
        value = (all || (name in wanted)) ? ENVIRON[name] : substr(text, RSTART, RLENGTH)
        printf "%s%s", substr(text, 1, RSTART - 1), value
    }
    print text
}' "$@"
"""
"""BusyBox lacks it, and so do many machines."""


def files_of_machine(program: ProgramLocation, packages: DebianPackageCache) -> dict[str, Path]:
    """Return the files that configurations refer to, by their paths in the image. Raises Unavailable."""
    files = {}
    for name in (TYPES, *(f"etc/nginx/{name}" for name in INCLUDED_FILES), *TLS_FILES):
        for root in (Path("/"), program.root):
            if os.access(root / name, os.R_OK):
                files[name] = root / name
    if TYPES not in files:
        raise Unavailable(f"nginx lacks its file /{TYPES}: {install_command('nginx-common')}")
    if module := find_stream_module(packages):
        files[STREAM_MODULE] = module
    return files


def find_stream_module(packages: DebianPackageCache) -> Path | None:
    """Locate the module `stream`, or download it. A download that has failed is not tried again."""
    for path in STREAM_MODULE_PATHS:
        if Path("/", path).is_file():
            return Path("/", path)
    if packages not in _out_of_reach:
        with contextlib.suppress(Unavailable):
            return packages.ensure_unpacked([STREAM_PACKAGE]) / STREAM_MODULE
        _out_of_reach.add(packages)
    return None


def write_files(folder: Path) -> None:
    """Complete the image in ``folder``, which has the program in /usr/bin, and the files of the machine."""
    for name in FOLDERS:
        (folder / name).mkdir(parents=True, exist_ok=True)
    (folder / "etc/nginx/nginx.conf").write_text(CONF)
    site = SITE
    if Path("/proc/net/if_inet6").exists():  # as the original's entrypoint decides; localhost may be ::1
        site = site.replace("listen 80;", "listen 80;\n    listen [::]:80;")
    (folder / "etc/nginx/conf.d/default.conf").write_text(site)
    (folder / "usr/share/nginx/html/50x.html").write_text("<h1>An error occurred.</h1>\n")
    (folder / "etc/nginx/modules").symlink_to("/usr/lib/nginx/modules")
    for name, stream in (("access.log", "stdout"), ("error.log", "stderr")):
        (folder / "var/log/nginx" / name).symlink_to(f"/dev/{stream}")
    with (folder / "etc/group").open("a") as groups:
        groups.write("nogroup:x:65534:\n")  # Debian's nginx uses it if the configuration has no `user`
    write_executable(folder / "docker-entrypoint.sh", ENTRYPOINT)
    write_executable(folder / "docker-entrypoint.d/15-local-resolvers.envsh", RESOLVERS)
    write_executable(folder / "docker-entrypoint.d/20-envsubst-on-templates.sh", TEMPLATES)
    write_executable(folder / "usr/bin/envsubst", ENVSUBST)
    _wrap_program(folder)


def _wrap_program(folder: Path) -> None:
    """Put the script in the place of the program, and lead its temporary files to /var/cache/nginx."""
    command, program = folder / "usr/bin/nginx", folder / PROGRAM.lstrip("/")
    shutil.move(command, program)
    # With a read-only root, people mount a tmpfs where the original image has these files.
    if found := _TEMPORARY_FOLDER.search(program.read_bytes()):
        link = folder / found[1].decode()
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to("/var/cache/nginx")
    if _accepts(folder, "stream {}"):
        stream = ""
    elif _accepts(folder, f'load_module "{folder / STREAM_MODULE}"; stream {{}}'):
        stream = LOAD_STREAM
    else:  # it is missing, or belongs to another version of nginx
        advice = f"The built-in nginx lacks the module stream: {install_command(STREAM_PACKAGE)}"
        stream = MISS_STREAM.format(advice=shlex.quote(advice))
    write_executable(command, COMMAND + stream + START)
    (folder / "usr/bin/nginx-debug").symlink_to("nginx")


def _accepts(image: Path, directives: str) -> bool:
    """Return whether the nginx of an image takes a configuration that starts with these directives."""
    # A downloaded nginx can need a library that only the image has.
    libraries = os.pathsep.join(sorted({str(path.parent) for path in image.glob("usr/lib*/**/lib*.so*")}))
    with tempfile.TemporaryDirectory(prefix="shoal-nginx-") as folder:
        file = Path(folder, "nginx.conf")
        file.write_text(f"{directives} error_log stderr; pid pid; events {{}}")
        try:
            output_of(
                image / PROGRAM.lstrip("/"),
                "-t",
                "-p",
                folder,
                "-c",
                file,
                variables={"LD_LIBRARY_PATH": libraries},
            )
        except Unavailable:
            return False
    return True

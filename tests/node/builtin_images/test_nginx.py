"""The built-in nginx starts with configurations for the original image, even if root is the only user."""

import subprocess

import pytest

from shoal.node.builtin_images import nginx, programs
from shoal.node.builtin_images.root_trees import IMAGES_CACHE
from tests.node.builtin_images.test_root_trees import cache, folder, need, run, tree_of  # noqa: F401

pytestmark = [pytest.mark.slow, pytest.mark.long]
ORDINARY = """
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
    -keyout /etc/ssl/private/key.pem -out /etc/nginx/cert.pem
cat >/etc/nginx/nginx.conf <<'END'
USER
error_log /var/log/nginx/error.log warn;
pid /var/run/nginx.pid;
events {}
http {
    include mime.types;
    access_log off;
    gzip on;
    proxy_cache_path /var/cache/nginx/pages keys_zone=pages:1m;
    server {
        listen 443 ssl;
        ssl_certificate cert.pem;
        ssl_certificate_key /etc/ssl/private/key.pem;
        location / { proxy_pass http://127.0.0.1:81; proxy_cache pages; }
        location ~ [.]php$ { include fastcgi_params; fastcgi_pass 127.0.0.1:9000; }
    }
    include /etc/nginx/conf.d/*.conf;
}
END
mkdir /etc/nginx/templates
echo 'server { listen ${PORT}; return 200 "$WORD $uri"; }' >/etc/nginx/templates/site.conf.template
PORT=81 WORD=filled /docker-entrypoint.sh nginx >&2
curl -ks https://127.0.0.1/page; ls /var/cache/nginx >&2
"""
STREAM = """
mkdir /etc/nginx/templates
echo 'server { listen $PORT; proxy_pass 127.0.0.1:80; }' >/etc/nginx/templates/tcp.conf.stream-template
PORT=82 /docker-entrypoint.sh nginx -g 'worker_priority 0;' >&2
wget -qO- http://127.0.0.1:82/
"""


@pytest.mark.parametrize("user", ["", "user nginx;"])
async def test_an_ordinary_configuration_serves(user, cache, folder):  # noqa: F811
    need({"curl": "curl", "openssl": "openssl"})
    assert run(await tree_of("nginx", cache), folder, ORDINARY.replace("USER", user)) == "filled /page"


async def test_a_stream_is_passed_on(tmp_path, folder, monkeypatch):  # noqa: F811
    if (module := nginx.find_stream_module(programs.DebianPackageCache(IMAGES_CACHE))) is None:
        pytest.skip(f"nginx lacks a module: install the package {nginx.STREAM_PACKAGE}")
    monkeypatch.setattr(nginx, "find_stream_module", lambda _: module)
    assert "Server address: 127.0.0.1:80" in run(await tree_of("nginx", tmp_path / "images"), folder, STREAM)


@pytest.mark.parametrize("arguments", [(), ("$A,${B_2}",), ("",)])
async def test_envsubst_does_what_the_original_does(arguments, cache, folder):  # noqa: F811
    need({"envsubst": "gettext-base"})
    text, values = "$A ${A}x $Ax ${B_2}$C $1 $$A ${A:-d} $ \\$A %s\n\n", {"A": "a&\\1", "B_2": "$A", "C": "c"}
    expected = subprocess.check_output(["/usr/bin/envsubst", *arguments], input=text, env=values, text=True)  # noqa: ASYNC221
    variables = " ".join(f"{name}='{value}'" for name, value in values.items())
    script = f"printf %s '{text}' | {variables} envsubst {' '.join(f"'{word}'" for word in arguments)}"
    assert run(await tree_of("nginx", cache), folder, script) == expected

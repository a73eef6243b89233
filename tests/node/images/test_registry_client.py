"""The registry client against servers that behave as real ones do, with short timeouts."""

import asyncio
import contextlib
import email.utils
import json
import ssl
import subprocess
import threading
import time
from types import SimpleNamespace

import pytest
from yarl import URL

from shoal.node.edge.images import registry as client
from shoal.node.edge.images import retries, web
from shoal.node.edge.images.content import DiskImageStorage
from shoal.node.edge.images.proxies import InvalidProxySetting, proxy_for
from shoal.node.errors import Failed, Unavailable
from shoal.node.images.content import ANONYMOUS, TemporaryRegistryFailure
from shoal.node.model.image import Platform
from shoal.node.model.reference import parse_image_reference
from tests.node.images.making import image
from tests.node.images.registries import FaultyRegistry
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S


@pytest.fixture(autouse=True)
def no_proxies(monkeypatch):
    for name in ("http_proxy", "https_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


@pytest.fixture
def connect(tmp_path, monkeypatch):
    """Connects as a host does. What the user would see of waits is in the client's ``told``."""
    monkeypatch.setattr(retries, "BACKOFF_S", 0.001)

    @contextlib.asynccontextmanager
    async def connected(name, **settings):
        config = {"internet": True, "registry_mirror": "", "insecure_registries": (), **settings}
        content = DiskImageStorage(
            SimpleNamespace(layer_store=tmp_path, directory=tmp_path, **config),
            SimpleNamespace(trees=SimpleNamespace()),
        )
        async with content.connect_to_registry(parse_image_reference(name), ANONYMOUS) as registry:
            registry.told = []

            async def notify(text):
                registry.told.append(text)

            registry.notify = notify
            yield registry

    return connected


def failing(times, status, **headers):
    """A registry whose first GETs of a manifest fail."""
    left = iter(range(times))

    def fault(asked):
        is_due = asked.command == "GET" and "/manifests/" in asked.path and next(left, None) is not None
        return is_due and asked.answer(status, b"", **headers)

    return FaultyRegistry(image([b""]), fault)


@pytest.mark.parametrize("status", [408, 429, 500, 502, 503, 504])
async def test_a_request_is_made_five_times(connect, status):
    with failing(9, status) as server:
        async with connect(f"{server.address}/a") as registry:
            with pytest.raises(TemporaryRegistryFailure, match=f"answers {status}"):
                await registry.fetch_manifest("1")
            await registry.fetch_manifest("1")
    assert len(registry.told) == 8
    assert registry.told[0].startswith(f"Retrying in 1 second: {server.address} answers {status}")


async def test_retry_after_is_obeyed_up_to_a_minute_in_all(monkeypatch):
    slept = []

    async def sleep(seconds):
        slept.append(seconds)

    async def limited():
        raise TemporaryRegistryFailure("limit", 25)

    monkeypatch.setattr(retries, "asyncio", SimpleNamespace(sleep=sleep))
    with pytest.raises(TemporaryRegistryFailure, match="try again in 25 s"):
        await retries.call_with_retries(limited, retries.discard_progress_message)
    assert slept == [25, 25]


@pytest.mark.parametrize("as_date", [False, True])
async def test_a_long_retry_after_fails_at_once(connect, as_date):
    after = email.utils.formatdate(time.time() + 21_900, usegmt=True) if as_date else "21600"
    with failing(1, 429, Retry_After=after) as server:
        async with connect(f"{server.address}/a") as registry:
            with pytest.raises(TemporaryRegistryFailure, match=r"try again in 21\d\d\d s"):
                await registry.fetch_manifest("1")


@pytest.mark.parametrize("sends_headers_first", [False, True])
async def test_the_first_byte_may_take_longer_than_a_stall(connect, monkeypatch, sends_headers_first):
    told, go = [], threading.Event()

    def slow(asked):
        if asked.is_layer and sends_headers_first:
            asked.answer(200, asked.data, 0)
            return go.wait(TIMEOUT_S) and asked.wfile.write(asked.data)
        return asked.is_layer and not go.wait(TIMEOUT_S)

    async def notify(text):
        told.append(text)
        if len(told) == 5:
            go.set()

    with FaultyRegistry(made := image([b"layer"]), slow) as server:
        async with connect(f"{server.address}/a") as registry:
            monkeypatch.setattr(retries, "STALL_S", 0.01)
            monkeypatch.setattr(retries, "NOTICE_S", 0.01)
            blob = made.manifest["layers"][0]["digest"]
            async with registry.request("GET", f"blobs/{blob}", layer_notify=notify) as response:
                assert await anext(retries.body_chunks(response, notify)) == made.blobs[blob]
    assert told[0].endswith("of at most 300 s")


async def test_a_silent_registry_is_given_up_and_not_asked_again(connect, monkeypatch):
    monkeypatch.setattr(client, "ANSWER_S", 0.05)
    with (
        FaultyRegistry(image([b""]), lambda asked: asked.path != "/v2/" and asked.rfile.read(1)) as server,
        pytest.raises(TemporaryRegistryFailure, match=r"has not answered for 0\.05 s"),
    ):
        async with connect(f"{server.address}/a") as registry:
            await registry.fetch_manifest("1")
    assert not registry.told


async def test_the_timeout_of_an_upload_begins_anew_with_each_piece():
    now, ahead_s = asyncio.get_running_loop().time, 0
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(asyncio.get_running_loop(), "time", lambda: now() + ahead_s)
        async with retries.response_timeout(1000, retries.discard_progress_message) as restart:
            for _ in range(3):
                ahead_s += 700
                await asyncio.sleep(0)
                await asyncio.sleep(0)
                restart()


async def test_no_cookie_goes_back(connect):
    def harbor(asked):
        return asked.answer(403 if asked.headers["Cookie"] else 202, b"", Set_Cookie="sid=1; Path=/")

    with FaultyRegistry(image([b""]), harbor) as server:  # aiohttp keeps cookies only for names
        async with (
            connect(f"localhost:{server.server_port}/a") as registry,
            registry.request("POST", "blobs/uploads/") as response,
        ):
            assert response.status == 202


@pytest.mark.parametrize(
    "lines",
    [
        ['Basic realm="R"', 'Bearer realm="{}",service="s"'],
        ['Bearer realm="{}",service="s", Basic realm="R"'],
        ['Negotiate YQ==, Basic realm="a, \\"Bearer", bearer Realm = "{}", service=s'],
    ],
)
async def test_bearer_is_found_among_several_challenges(connect, lines):
    def challenge(asked):
        if asked.path.startswith("/token?service=s&"):
            return asked.answer(200, b'{"token": "T"}')
        if asked.headers["Authorization"] == "Bearer T":
            return False
        asked.send_response(401)
        for line in lines:
            asked.send_header("WWW-Authenticate", line.format(f"http://{server.address}/token"))
        asked.end_headers()
        return True

    with FaultyRegistry(image([b""]), challenge) as server:
        async with connect(f"{server.address}/a") as registry:
            assert (await registry.fetch_distribution_info())["Platforms"][0].os == "linux"


async def test_a_refusal_of_the_storage_names_the_storage(connect):
    def redirect(asked):
        return "/blobs/" in asked.path and asked.answer(307, b"", Location=f"http://{cdn.address}/x?key=1")

    with (
        FaultyRegistry(made := image([b""]), lambda asked: asked.answer(403, b"<Error/>")) as cdn,
        FaultyRegistry(made, redirect) as server,
        pytest.raises(Failed) as caught,
    ):
        async with connect(f"{server.address}/a") as registry:
            await registry.fetch_distribution_info()
    assert str(caught.value) == f"{server.address} redirects to {cdn.address}, which answers 403 Forbidden"


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    """A CA as plain `openssl req -x509` makes it, without keyUsage, and a server's certificate from it."""
    folder = tmp_path_factory.mktemp("tls")
    new = f"{need_command('openssl', 'openssl')} req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
    for rest in (
        "-subj /CN=ca -keyout ca.key -out ca.pem",
        "-subj /CN=r -keyout key -out pem -CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1",
    ):
        subprocess.run(f"{new} {rest}".split(), cwd=folder, check=True, capture_output=True)
    return folder


@pytest.fixture
def https(certificates):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificates / "pem", certificates / "key")
    with FaultyRegistry(image([b""]), tls=context) as server:
        yield server


async def test_only_an_insecure_registry_may_have_any_certificate(connect, https, monkeypatch):
    async with connect(f"{https.address}/a") as registry:
        await registry.fetch_distribution_info()
    monkeypatch.setattr("shoal.node.model.reference.ImageReference.is_local", False)
    async with connect(f"{https.address}/a", insecure_registries=[https.address]) as registry:
        await registry.fetch_distribution_info()
    with pytest.raises(Unavailable, match="its certificate is not trusted"):
        async with connect(f"{https.address}/a"):
            pass


async def test_a_ca_needs_no_key_usage(https, certificates, monkeypatch):
    def as_in_python_3_13(create=ssl.create_default_context):
        (context := create()).verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", as_in_python_3_13)
    monkeypatch.setattr(web, "_tls_context_with_system_cas", web._tls_context_with_system_cas.__wrapped__)
    monkeypatch.setenv("SHOAL_SSL_CERT_FILE", str(certificates / "ca.pem"))
    async with (
        web.new_http_session([url := f"https://{https.address}"]) as session,
        session.get(url) as response,
    ):
        assert json.loads(await response.read())["schemaVersion"] == 2


@pytest.mark.parametrize(
    ("no_proxy", "direct", "proxied"),
    [
        ("10.0.0.0/8", "10.1.2.3:5000", "192.0.2.1"),
        ("fd00::/8", "[fd00::1]", "10.0.0.1"),
        ("a.test, REG:5000", "reg:5000", "reg:5001"),
        ("reg:443", "reg", "reg:5000"),
        ("10.0.0.1:5000", "10.0.0.1:5000", "10.0.0.1"),
        ("[fd00::1]:5000", "[fd00:0::1]:5000", "[fd00::1]"),
        ("fd00::1", "[fd00::1]:5000", "[fd00::2]"),
        ("*.a.test", "b.a.test", "a.test"),
        (".a.test", "b.a.test", "a.test"),
        ("a.test", "b.a.test", "ba.test"),
        (",:5000,", "localhost", "reg:5000"),
        ("a.test,*", "b.test", None),
    ],
)
def test_proxy_variables_are_read_as_go_reads_them(monkeypatch, no_proxy, direct, proxied):
    monkeypatch.setenv("HTTPS_PROXY", "ada:pw@proxy.test:3128")
    monkeypatch.setenv("https_proxy", "http://other.test")
    monkeypatch.setenv("no_proxy", no_proxy)
    assert proxy_for(URL(f"https://{direct}")) is None
    assert not proxied or proxy_for(URL(f"https://{proxied}")) == "http://ada:pw@proxy.test:3128"


def test_a_proxy_that_cannot_be_used_is_named(monkeypatch):
    monkeypatch.setenv("HTTP_PROXY", "socks5://ada:pw@proxy.test")
    with pytest.raises(InvalidProxySetting, match=r"^HTTP_PROXY must be HOST:PORT"):
        proxy_for(URL("http://a.test"))


@pytest.mark.parametrize(
    ("its", "fitting", "other"),
    [
        ("arm/v6", "linux/arm/v7", "linux/arm/v5"),
        ("arm", "linux/arm/v7", "linux/arm64"),
        ("arm/v7", "armhf", "armel"),
        ("arm64", "linux/aarch64/v8", "windows/arm64"),
        ("amd64/v3", "linux", "linux/x86_64/v2"),
    ],
)
def test_an_older_variant_runs_on_a_newer_one(its, fitting, other):
    platform = Platform("linux", *its.split("/"))
    assert (platform.runs_on_platform(fitting), platform.runs_on_platform(other)) == (True, False)


@pytest.mark.parametrize(
    ("challenged", "actions", "scopes"),
    [
        ("", "pull", ["repository:app:pull"]),
        ("repository:proxy/app:pull aws", "pull", ["repository:proxy/app:pull", "aws"]),
        ("repository:app:pull", "pull,push", ["repository:app:pull,push"]),
    ],
)
async def test_the_challenge_decides_the_scope_of_the_token(connect, challenged, actions, scopes):
    asked_for = []

    def with_tokens(asked):
        if asked.path.startswith("/token"):
            asked_for.extend(URL(asked.path).query.getall("scope"))
            return asked.answer(200, b'{"Token": "right"}')
        challenge = f'Bearer realm="http://{asked.server.address}/token",scope="{challenged}"'
        is_known = asked.headers.get("Authorization") == "Bearer right"
        return not is_known and asked.answer(401, b"", WWW_Authenticate=challenge)

    with FaultyRegistry(image([]), with_tokens) as server:
        async with connect(f"{server.address}/app") as registry:
            registry.actions = actions
            await registry.fetch_manifest("latest")
    assert asked_for == scopes

"""What etcd answers over plain HTTP, which every page in a browser of this machine can send."""

import urllib.error
import urllib.request
from email.message import Message

from shoal.cluster.live.etcd import EtcdProcess
from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.store import Put, Transaction
from tests.support.waiting import TIMEOUT_S

FOREIGN = "http://evil.example"
EVERYTHING = b'{"key":"Lw==","range_end":"MA=="}'


def asked(url: str, body: bytes | None = None, **headers: str) -> tuple[int, Message]:
    request = urllib.request.Request(url, body, headers)
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as answer:
            return answer.status, answer.headers
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.headers


async def test_no_page_reads_or_changes_the_store(shared_etcd: EtcdProcess) -> None:
    await shared_etcd.wait_ready()
    place = f"http://{shared_etcd.member.client_endpoint}"
    store = EtcdStore([shared_etcd.member.client_endpoint])
    try:
        await store.commit(Transaction((), (Put("/kept", b"1"),)))
        simple = {"Content-Type": "text/plain", "Origin": FOREIGN}
        for path in ("deleterange", "range", "put"):
            assert asked(f"{place}/v3/kv/{path}", EVERYTHING, **simple)[0] == 404
        assert await store.get("/kept") is not None
    finally:
        await store.close()
    for path in ("health", "metrics", "version", "debug/vars"):
        assert asked(f"{place}/{path}", Origin=FOREIGN)[1]["Access-Control-Allow-Origin"] is None
        # A page's own name, which leads to this machine since a moment ago.
        assert asked(f"{place}/{path}", Host="evil.example")[0] == 421

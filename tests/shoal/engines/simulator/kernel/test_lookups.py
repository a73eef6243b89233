"""Any number of name lookups can run at once."""

import pytest

import shoal
from shoal.engines.simulator.kernel.channel_table import IoChannelTable
from shoal.engines.simulator.kernel.channels import DnsLookupChannel

CONNECTS = """
import asyncio
async def main():
    await asyncio.start_server(lambda reader, writer: None, port=80, backlog=500)
    print(len(await asyncio.gather(*[asyncio.open_connection("box", 80) for _ in range(200)])))
asyncio.run(main())
"""
THREADS = """
import socket
from concurrent.futures import ThreadPoolExecutor
with ThreadPoolExecutor(100) as pool:
    print(len([*pool.map(socket.gethostbyname, ["box"] * 200)]))
"""


@pytest.mark.usefixtures("jails")
@pytest.mark.parametrize("program", [CONNECTS, THREADS], ids=["asyncio", "threads"])
def test_many_lookups_run_at_once(program: str) -> None:
    with shoal.simulated(nodes=1) as swarm:
        swarm.create_network("app")
        assert (
            swarm.run("box", image="python", network="app").execute("python", "-c", program).text == "200\n"
        )


def test_addresses_that_do_not_fit_into_an_answer_come_with_the_next() -> None:
    table, addresses = IoChannelTable(lambda: None), [f"10.0.0.{number}" for number in range(200)]
    for number in range(100):
        table.add(number, DnsLookupChannel(table.make_readiness_callback(number))).set_result(addresses)
    first = table.pop_readiness_events()
    assert table.has_events
    assert [data for _, _, _, data in first + table.pop_readiness_events()] == [addresses] * 100


def test_a_name_that_is_too_long_has_no_address(box: shoal.Container) -> None:
    assert "gaierror" in box.execute("python", "-c", "import socket; socket.gethostbyname('a.' * 200)").text

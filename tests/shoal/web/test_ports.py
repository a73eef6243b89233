"""SHOAL_WEB_PORTS names the ports that pages may take."""

import socket

import pytest

from shoal.cluster.record import ClusterError
from shoal.web.address import open_live_page_socket

ADDRESS = "127.0.251.2"


def test_pages_take_the_free_ports_of_the_range_until_none_is_left(monkeypatch):
    monkeypatch.setenv("SHOAL_WEB_PORTS", "18801-18802")
    with socket.create_server((ADDRESS, 18801)):
        listening, _, url = open_live_page_socket(address=ADDRESS)
        with listening, pytest.raises(ClusterError, match="no free port in SHOAL_WEB_PORTS=18801-18802"):
            open_live_page_socket(address=ADDRESS)
        listening, _, chosen = open_live_page_socket(18803, ADDRESS)
        listening.close()
    assert ":18802/" in url
    assert ":18803/" in chosen


@pytest.mark.parametrize("text", ["0", "web", "80,81", "9-8", "65535-65536", "2000-3000", "-1"])
def test_anything_else_is_refused(text, monkeypatch):
    monkeypatch.setenv("SHOAL_WEB_PORTS", text)
    with pytest.raises(ClusterError, match=f'SHOAL_WEB_PORTS: expected a port, .* got "{text}"'):
        open_live_page_socket()

"""An echo server, and a client that measures what the network does to it. Both run as `python -c`."""

import contextlib
import json
import socket
import statistics
import sys
import threading
import time

PORT, COUNT, PAUSE_S, WAIT_S = 7000, 150, 0.004, 1.0
DATAGRAM_BYTES, BULK_BYTES = 1000, 400_000


def serve():
    def echo_datagrams():
        with socket.socket(type=socket.SOCK_DGRAM) as bound:
            bound.bind(("", PORT))
            while True:
                bound.sendto(*bound.recvfrom(65_535))

    def echo(connection):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with connection, contextlib.suppress(OSError):
            while data := connection.recv(1 << 20):
                connection.sendall(socket.gethostname().encode() if data == b"who" else data)

    threading.Thread(target=echo_datagrams, daemon=True).start()
    listener = socket.create_server(("", PORT), backlog=1024)
    while True:
        threading.Thread(target=echo, args=(listener.accept()[0],), daemon=True).start()


def measure_udp(target):
    arrivals, sent_at = [], []
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.connect(target)
        client.settimeout(WAIT_S)

        def receive():
            while True:
                try:
                    arrivals.append((int(client.recv(DATAGRAM_BYTES)), time.monotonic()))
                except TimeoutError:
                    return
                except ConnectionRefusedError:
                    pass

        receiver = threading.Thread(target=receive)
        receiver.start()
        for number in range(COUNT):
            sent_at.append(time.monotonic())
            with contextlib.suppress(ConnectionRefusedError):
                client.send(b"%*d" % (DATAGRAM_BYTES, number))
            time.sleep(PAUSE_S)
        receiver.join()
    numbers = [number for number, _ in arrivals]
    overtaken = sum(number < max(numbers[:place], default=0) for place, number in enumerate(numbers))
    return {
        "udp answered share": len(set(numbers)) / COUNT,
        "udp doubled share": 1 - len(set(numbers)) / len(numbers) if numbers else 0.0,
        "udp overtaken share": overtaken / COUNT,
        "udp round trip s": statistics.median([at - sent_at[number] for number, at in arrivals] or [0.0]),
    }


def echo_s(client, size):
    began, left = time.monotonic(), size
    sender = threading.Thread(target=send_quietly, args=(client, bytes(size)), daemon=True)
    sender.start()
    while left:
        if not (data := client.recv(left)):
            raise ConnectionResetError
        left -= len(data)
    return time.monotonic() - began


def send_quietly(client, data):
    with contextlib.suppress(OSError):  # the reader notices
        client.sendall(data)


def measure_tcp(target, timeout_s):
    figures = {"tcp outcome": "silence at once"}
    try:
        with socket.create_connection(target, timeout_s) as client:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            figures["tcp round trip s"] = statistics.median(echo_s(client, 10) for _ in range(9))
            figures["tcp outcome"] = "silence for large segments"
            figures["tcp bulk s"] = echo_s(client, BULK_BYTES)
            figures["tcp outcome"] = "answers"
    except ConnectionError:
        figures["tcp outcome"] = "an error"
    except OSError:  # a timeout, or ARP has given up
        pass
    return figures


if __name__ == "__main__":
    if sys.argv[1] == "serve":
        serve()
    else:
        address = sys.argv[1], int(sys.argv[2])
        print(json.dumps(measure_udp(address) | measure_tcp(address, float(sys.argv[3]))))

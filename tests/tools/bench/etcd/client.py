"""A client that stays alive, for etcd's JSON gateway. It imports little: each unknown write restarts it."""

import _socket
import binascii
import sys

REQUEST = b"POST /v3/kv/%s HTTP/1.1\r\nHost: e\r\nContent-Length: %d\r\n\r\n%s"


def call(member, method, fields=b""):
    body = b'{"key":"eA=="%s}' % fields
    member.sendall(REQUEST % (method, len(body), body))
    if b'"header"' not in (answer := member.recv(65536)):
        raise OSError(answer)
    return answer


def put(member, value):
    call(member, b"put", b',"value":"%s"' % binascii.b2a_base64(value.encode()).strip())
    return "OK"


def get(member):
    return binascii.a2b_base64(call(member, b"range").partition(b'"value":"')[2].partition(b'"')[0]).decode()


def main():
    member = None
    for line in sys.stdin:
        _, *value = line.split()
        try:
            if member is None:
                member = _socket.socket()
                member.settimeout(1)
                member.connect(("127.0.0.1", 2379))
            print(put(member, *value) if value else get(member), flush=True)
        except OSError:
            member = None
            print("error: unknown" if value else "error: not read", flush=True)


if __name__ == "__main__":
    main()

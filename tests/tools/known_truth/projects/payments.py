"""Projects whose tests check only a status: a payment that is retried, and a checkout that is rolled back."""

import asyncio
import re
import signal
import struct
from contextlib import closing, suppress
from functools import partial

import hpack
from hyperframe.frame import DataFrame, HeadersFrame

from shoal.node.calls.detection import HTTP2_PREFACE
from shoal.node.programs.resolve import NameNotResolved, address_of
from tests.node.calls import mongodb_messages
from tests.shoal.trial import applications as app
from tests.shoal.trial.simulated import Service, SimulatedProject
from tests.tools.known_truth.projects.model import Checkout, Payment
from tests.tools.known_truth.projects.stores import message, read_segment

PORT = 7000
BOOK = "redis.call('rpush', 'charges', ARGV[1])"
REQUESTS = {
    "header": ("POST /charges", "Idempotency-Key: {key}\r\n", "{order}"),
    "body": ("POST /charges", "", '{{"order": "{order}", "idempotencyKey": "{key}"}}'),
    "put": ("PUT /charges/{key}", "", "{order}"),
    "conflict": ("POST /charges", "", '{{"order": "{order}", "ref": "{key}"}}'),
    "found": ("POST /charges", "", '{{"order": "{order}", "ref": "{key}"}}'),
}
"""The start line, a header and the body of each style over HTTP."""
STATEMENTS = {
    "unique": ["INSERT INTO charges VALUES ('{order}', '{key}')"],
    "on conflict": ["INSERT INTO charges VALUES ('{order}', '{key}') ON CONFLICT DO NOTHING"],
    "no row": [
        "UPDATE charges SET total = total + 5, last = '{key}' WHERE id = '{order}' AND last <> '{key}'"
    ],
    "transaction": [
        "BEGIN",
        "UPDATE charges SET total = total + 5 WHERE id = '{order}'",
        "INSERT INTO receipts VALUES ('{order}', '{key}')",
        "COMMIT",
    ],
}
COMMANDS = {
    "set": ("SET", "charge:{key}", "{order}"),
    "member": ("SADD", "charges:{order}", "{key}"),
    "script": (
        "EVAL",
        f"if redis.call('sadd', 'seen', ARGV[2]) == 1 then {BOOK} end",
        "0",
        "{order}",
        "{key}",
    ),
}
UPDATES = ("retryable write", "filter")
"""The styles of MongoDB."""
WITHOUT_KEY = {
    "set": ("INCRBY", "{order}", "5"),
    "member": ("LPUSH", "charges", "{order}"),
    "script": ("EVAL", BOOK, "0", "{order}"),
}


def project_of(part):
    """Return a project with a Payment or a Checkout."""
    if isinstance(part, Checkout):
        services = {"stock": _server(_serve_redis, None), "bank": _server(_serve_http, part.payment)}
    else:
        servers = dict.fromkeys(REQUESTS, _serve_http) | dict.fromkeys(STATEMENTS, _serve_sql)
        servers |= dict.fromkeys(COMMANDS, _serve_redis) | dict.fromkeys(UPDATES, _serve_mongodb)
        services = {"bank": _server((servers | {"grpc": _serve_grpc})[part.style], part)}
        if part.ledger:
            services = {
                "ledger": _server(_serve_sql, Payment("unique", "same")),
                "bank": _bank_with_ledger(part),
            }
    services["web"] = Service(lambda process, volume: Shop(part, process, volume).run())
    return SimulatedProject(services, _check_status)


async def _check_status(connect):
    await asyncio.sleep(0.6)
    await app.request(connect, "POST", app.new_name())


class Shop(app.Web):
    def __init__(self, part, process, volume):
        super().__init__(process, volume)
        self.part = part

    async def post(self, name):
        await (self.check_out if isinstance(self.part, Checkout) else self.pay_with_retry)(name)

    async def pay_with_retry(self, order):
        with suppress(OSError):
            return await self.pay(self.part, order, attempt=1)
        return await self.pay(self.part, order, attempt=2)

    async def check_out(self, order):
        part = self.part
        for _ in range(part.attempts):
            for words in part.takes:
                await self.talk("stock", partial(_ask_redis, words), order=order)
            with suppress(OSError):
                return await self.pay(part.payment, order, attempt=1)
            if part.undo:
                await self.talk("stock", partial(_ask_redis, part.undo), order=order)
        raise FileExistsError  # it refuses the order, as it does without money

    async def pay(self, payment, order, attempt):
        key = {"same": f"key-1{order}", "new": f"key-{attempt}{order}", "none": ""}[payment.key]
        if payment.style in REQUESTS:
            ask = partial(_ask_http, REQUESTS[payment.style] if key else ("POST /charges", "", "{order}"))
        elif payment.style in STATEMENTS:
            ask = partial(_ask_sql, STATEMENTS[payment.style])
        elif payment.style in UPDATES:
            ask = partial(_ask_mongodb, payment.style)
        elif payment.style == "grpc":
            ask = _ask_grpc
        else:
            ask = partial(_ask_redis, (COMMANDS if key else WITHOUT_KEY)[payment.style])
        await self.talk("bank", ask, order=order, key=key)

    async def talk(self, host, ask, **values):
        await asyncio.sleep(app.WORK_S)
        try:
            async with asyncio.timeout(1.0):
                stream = await self.process.sandbox.connect_tcp(await address_of(self.process, host), PORT)
        except NameNotResolved:
            raise ConnectionError(f"{host} is unknown") from None
        with closing(stream):
            async with asyncio.timeout(2.0):
                await ask(stream, values)
        await asyncio.sleep(app.WORK_S)


async def _ask_http(request, stream, values):
    line, header, body = (text.format(**values) for text in request)
    await stream.write(f"{line} HTTP/1.1\r\n{header}Content-Length: {len(body)}\r\n\r\n{body}".encode())
    head = await read_segment(stream)
    if b"Content-Length: 0" not in head and head.endswith(b"\r\n\r\n"):
        await read_segment(stream)
    if int(head.split()[1]) >= 500:
        raise ConnectionError("the bank has failed")


async def _ask_sql(statements, stream, values):
    await stream.write(message(b"", struct.pack("!I", 3 << 16) + b"user\0app\0\0"))
    await read_segment(stream)
    for statement in statements:
        await stream.write(message(b"Q", statement.format(**values).encode() + b"\0"))
        if (await read_segment(stream)).startswith(b"E"):  # it was paid before
            await stream.write(message(b"Q", b"ROLLBACK\0"))
            await read_segment(stream)
            return


async def _ask_redis(command, stream, values):
    words = [word.format(**values) for word in command]
    await stream.write(
        (f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode()
    )
    await read_segment(stream)


async def _ask_mongodb(style, stream, values):
    update = {"q": {"_id": values["order"]}, "u": {"$inc": {"total": 5}}}
    command = {"update": "charges", "updates": [update]}
    if values["key"] and style == "filter":
        update["q"]["last"], update["u"]["$set"] = {"$ne": values["key"]}, {"last": values["key"]}
    elif values["key"]:
        command |= {"lsid": {"id": values["key"]}, "txnNumber": 1}
    await stream.write(mongodb_messages.message(command))
    await read_segment(stream)


def _grpc_frames(headers, content, trailers=()):
    encoder = hpack.Encoder()
    frames = [
        HeadersFrame(
            1,
            encoder.encode([*headers, ("content-type", "application/grpc")], huffman=False),
            flags=["END_HEADERS"],
        ),
        DataFrame(1, struct.pack("!BI", 0, len(content)) + content),
    ]
    if trailers:
        frames.append(HeadersFrame(1, encoder.encode(trailers), flags=["END_HEADERS"]))
    frames[-1].flags.add("END_STREAM")
    return b"".join(frame.serialize() for frame in frames)


async def _ask_grpc(stream, values):
    headers = [(":method", "POST"), (":path", "/shop.Bank/Charge")]
    if values["key"]:
        headers.append(("idempotency-key", values["key"]))
    await stream.write(HTTP2_PREFACE + _grpc_frames(headers, b"\n\7" + values["order"].encode()))
    await read_segment(stream)


def _server(serve, payment):
    async def program(process, volume):
        ended = asyncio.Future()
        process.signals.on(signal.SIGTERM, lambda: ended.set_result(0))
        return await app.serve(process, PORT, partial(serve, payment, volume), ended)

    return Service(program)


def _bank_with_ledger(payment):
    key = "{key}" if payment.ledger == "with the key" else ""
    ask = partial(_ask_sql, [f"INSERT INTO charges VALUES ('{{order}}', '{key}')"])

    async def program(process, volume):
        async def serve(stream):
            request = await read_segment(stream)
            key = re.search(rb"key-\d+", request)[0].decode()
            await Shop(payment, process, volume).talk("ledger", ask, order=key[5:], key=key)
            await _answer_http(
                payment, _book(request if payment.ledger == "with the key" else b"", volume), stream
            )

        ended = asyncio.Future()
        process.signals.on(signal.SIGTERM, lambda: ended.set_result(0))
        return await app.serve(process, PORT, serve, ended)

    return Service(program)


def _book(request, volume):
    """Return the id of a request's charge, and whether it is new. Without a key, it always is."""
    key = re.search(rb"key-\d+", request)
    if key and key[0] in volume:
        return volume[key[0]], False
    volume[key[0] if key else None] = charge = app.new_name()
    return charge, True


async def _serve_http(payment, volume, stream):
    await _answer_http(payment, _book(await read_segment(stream), volume), stream)


async def _answer_http(payment, booked, stream):
    charge, is_new = booked
    status = 201 if is_new else {"conflict": 409, "found": 200}.get(payment.style, 201)
    body = {"empty": "", "word": '{"ok": true}', "id": f'{{"id": {charge}}}'}[payment.answer]
    for part in filter(None, (f"HTTP/1.1 {status} X\r\nContent-Length: {len(body)}\r\n\r\n", body)):
        await asyncio.sleep(app.WORK_S)
        await stream.write(part.encode())


async def _serve_sql(payment, volume, stream):
    await read_segment(stream)
    await stream.write(message(b"R", bytes(4)) + message(b"Z", b"I"))
    state, stored = b"I", volume
    while True:
        statement = (await read_segment(stream))[5:-1]
        await asyncio.sleep(app.WORK_S)
        verb = statement.split()[0]
        if verb == b"BEGIN":
            reply, state, stored = message(b"C", b"BEGIN\0"), b"T", dict(volume)
        elif verb in (b"COMMIT", b"ROLLBACK"):
            volume.update(stored if verb == b"COMMIT" else {})
            reply, state, stored = message(b"C", verb + b"\0"), b"I", volume
        elif _book(statement, stored)[1]:
            reply = message(b"C", b"INSERT 0 1\0" if verb == b"INSERT" else b"UPDATE 1\0")
        elif payment.style in ("unique", "transaction"):
            reply, state = message(b"E", b"C23505\0\0"), b"E" if state == b"T" else b"I"
        else:
            reply = message(b"C", b"INSERT 0 0\0" if verb == b"INSERT" else b"UPDATE 0\0")
        await stream.write(reply + message(b"Z", state))


async def _serve_mongodb(payment, volume, stream):
    _, is_new = _book(await read_segment(stream), volume)
    await asyncio.sleep(app.WORK_S)
    count = int(is_new or payment.style == "retryable write")  # then the server repeats its first reply
    await stream.write(mongodb_messages.message({"n": count, "nModified": count, "ok": 1}, response_to=1))


async def _serve_grpc(payment, volume, stream):
    charge, _ = _book(await read_segment(stream), volume)
    await asyncio.sleep(app.WORK_S)
    content = {"empty": b"", "word": b"\x08\1", "id": b"\n\7" + charge.encode()}[payment.answer]
    await stream.write(_grpc_frames([(":status", "200")], content, [("grpc-status", "0")]))


async def _serve_redis(_, volume, stream):
    command = await read_segment(stream)
    await asyncio.sleep(app.WORK_S)
    _, is_new = _book(command, volume)
    replies = {b"SET": b"+OK", b"EVAL": b"$-1", b"SADD": b":%d" % is_new}
    await stream.write(replies.get(command.split()[2], b":5") + b"\r\n")

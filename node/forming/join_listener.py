"""The join protocol over the emulated LAN, at the address that users give to `docker swarm join`.

    new node --- TCP to 192.168.65.2:2377 ---> manager
             <-- JoinChallenge: the swarm's CA certificate, and a nonce
             --> ChallengeResponse: its name, and a proof that it knows the secret of the join token
             <-- JoinResult: its role and the addresses of the swarm's store, or an error

The secret itself is never sent. Each message is one line of JSON.
"""

import asyncio
import errno
import hashlib
import hmac
import random
from dataclasses import dataclass

import msgspec

from shoal.system.decoding import prepared
from shoal.system.machine import timeouts

from ..errors import Failed, NodeError, Unavailable
from ..interfaces import Clock
from ..model.join_token import JoinTokens, ca_certificate_fingerprint, parse
from ..model.member import Role
from ..stack.sandbox import Sandbox
from ..stack.streams import TcpListener, TcpStream
from ..state import swarm_errors
from ..state.store_cache import StoreCache
from ..swarm.joining import NO_TOKEN
from ..swarm.membership import Membership
from ..swarm.settings import SwarmSettingsEditor
from ..tasks import TaskScope
from .addresses import JOIN_PORT

MESSAGE_BYTES_MAX = 16 * 1024
MESSAGE_S = 5.0
"""Timeout for receiving one message."""
RETRY_S = 1.0
CONNECTIONS_MAX = 16
"""Maximum number of join requests that are served concurrently."""
DIGEST_MAX = 1 << 256


class JoinChallenge(msgspec.Struct, frozen=True):
    """The manager's first message in a join. ``authority`` is the swarm's CA certificate (PEM)."""

    authority: str
    nonce: str


class ChallengeResponse(msgspec.Struct, frozen=True):
    """A joining node's reply to the manager: its name, and an HMAC that proves it has the join token."""

    name: str
    proof: str


class JoinResult(msgspec.Struct, frozen=True):
    """The manager's last message in a join: the node's role and the store's addresses, or an ``error``."""

    error: str = ""
    role: Role = "worker"
    store: tuple[str, ...] = ()
    data_port: int = 0
    """The swarm's data path port."""


class ManagerUnreachable(NodeError):
    """The manager's address belongs to no host, or is unreachable at the moment."""


def proof(secret: str, nonce: str) -> str:
    """Return HMAC-SHA256(secret, nonce) in hex, which proves knowledge of the secret."""
    return hmac.new(secret.encode(), nonce.encode(), hashlib.sha256).hexdigest()


def role_proved_by_join_token(tokens: JoinTokens | None, nonce: str, shown: str) -> Role | None:
    """Return the role, "manager" or "worker", whose join token a joining node has proved that it knows.

    ``shown`` is the node's proof: an HMAC of ``nonce``, keyed with the token's secret. Return None if the
    proof matches neither token.
    """
    if tokens is None:
        return None
    roles: tuple[Role, ...] = ("manager", "worker")
    for role in roles:
        if hmac.compare_digest(proof(getattr(tokens, role), nonce).encode(), shown.encode()):
            return role
    return None


@dataclass(eq=False, repr=False)
class JoinListener:
    """Serves join requests from new nodes while this node is a manager."""

    _host: Sandbox
    _cache: StoreCache
    _membership: Membership
    _settings: SwarmSettingsEditor
    _clock: Clock
    _key_rng: random.Random
    """Must be unpredictable: it generates the nonces that prevent replay of a proof."""

    def __post_init__(self) -> None:
        self.store: tuple[str, ...] = ()
        """The addresses of the swarm's store, which new nodes get."""
        self.listens_at = ("0.0.0.0", JOIN_PORT)  # noqa: S104 - inside the emulated host

    async def listen_while_manager(self, tasks: TaskScope) -> None:
        """Accept `docker swarm join` requests whenever this node is a manager. Runs until it is cancelled."""
        while True:
            await self._cache.wait_until(lambda _: self._membership.is_manager)
            try:
                listener = self._host.listen_tcp(*self.listens_at)
            except OSError:
                await self._clock.sleep(RETRY_S)  # a program on the host has bound the port
                continue
            serving = tasks.start(self._accept_join_requests(listener, tasks), "join connections")
            try:
                await self._cache.wait_until(lambda _: not self._membership.is_manager)
            finally:
                serving.cancel()
                listener.close()

    async def _accept_join_requests(self, listener: TcpListener, tasks: TaskScope) -> None:
        slots = asyncio.Semaphore(CONNECTIONS_MAX)
        while True:
            await slots.acquire()
            stream = await listener.accept()
            answering = tasks.start(self._answer_join_request(stream), "new node")
            answering.add_done_callback(lambda _: slots.release())

    async def _answer_join_request(self, stream: TcpStream) -> None:
        settings = self._settings
        nonce = f"{self._key_rng.getrandbits(128):032x}"
        try:
            await _send(stream, JoinChallenge(settings.swarm_record.authority, nonce))
            request = await _receive(stream, ChallengeResponse)
            role = role_proved_by_join_token(settings.join_tokens, nonce, request.proof)
            data_port = self._membership.me.data_port
            answer = JoinResult(NO_TOKEN) if role is None else JoinResult("", role, self.store, data_port)
            await _send(stream, answer)
        except OSError, Unavailable:
            return  # the client disconnected, or violated the protocol
        finally:
            stream.close()


async def ask_to_join(host: Sandbox, manager: tuple[str, int], token: str, name: str) -> JoinResult:
    """Ask a manager to admit this node to its swarm, and return the manager's answer.

    Raises ManagerUnreachable if the manager cannot be reached, or another NodeError with Docker's message.
    """
    known = parse(token) if token else ("", "")
    if known is None:
        raise Failed("invalid join token")
    digest, secret = known
    if digest and int(digest, 36) >= DIGEST_MAX:
        raise Failed("invalid checksum digest length")
    try:
        stream = await host.connect_tcp(*manager)
    except OSError as error:
        raise _manager_connection_error(manager, error) from None
    try:
        challenge = await _receive(stream, JoinChallenge)
        if digest and ca_certificate_fingerprint(challenge.authority.encode()) != digest:
            raise Failed(f"remote CA does not match fingerprint. Expected: {int(digest, 36):064x}")
        await _send(stream, ChallengeResponse(name, proof(secret, challenge.nonce)))
        answer = await _receive(stream, JoinResult)
    except OSError as error:
        raise _manager_connection_error(manager, error) from None
    finally:
        stream.close()
    if answer.error:
        raise swarm_errors.invalid_argument_error(answer.error)
    return answer


def _manager_connection_error(manager: tuple[str, int], error: OSError) -> NodeError:
    if error.errno == errno.ECONNREFUSED:
        return Unavailable(
            'rpc error: code = Unavailable desc = connection error: desc = "transport: Error while dialing: '
            f'dial tcp {manager[0]}:{manager[1]}: connect: connection refused"'
        )
    return ManagerUnreachable(str(error))


async def _send(stream: TcpStream, message: msgspec.Struct) -> None:
    await stream.write(msgspec.json.encode(message) + b"\n")


async def _receive[Message: msgspec.Struct](stream: TcpStream, kind: type[Message]) -> Message:
    """Read one message. Raises OSError, or Unavailable if it is malformed or too long."""
    text = b""
    try:
        async with timeouts.timeout(MESSAGE_S):
            while not text.endswith(b"\n"):
                piece = await stream.read()
                text += piece
                if not piece or len(text) > MESSAGE_BYTES_MAX:
                    raise Unavailable("the peer does not speak the swarm's join protocol")
        return msgspec.json.decode(text, type=prepared(kind))
    except TimeoutError:
        stream.abort()
        raise TimeoutError("the peer has not answered in time") from None
    except msgspec.MsgspecError:
        raise Unavailable("the peer does not speak the swarm's join protocol") from None

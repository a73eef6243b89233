"""Finds the traits and the parser of each protocol.

The imports are lazy, so that a node starts without the parsers and their libraries.
"""

from functools import cache
from typing import assert_never

from ..model.call_protocols import CallProtocol
from .conversation import Conversation, Parser
from .opaque import OPAQUE_TRAITS
from .traits import ProtocolTraits
lazy from .http1 import HTTP1_TRAITS, Http1Parser
lazy from .http2 import GRPC_TRAITS, HTTP2_TRAITS, Http2Parser
lazy from .mongodb import MONGODB_TRAITS, MongodbParser
lazy from .mysql import MYSQL_TRAITS, MysqlParser
lazy from .postgresql import POSTGRESQL_TRAITS, PostgresqlParser
lazy from .redis import REDIS_TRAITS, RedisParser


@cache
def traits_of(protocol: CallProtocol) -> ProtocolTraits:
    """Return what a protocol can do."""
    match protocol:
        case CallProtocol.HTTP1:
            return HTTP1_TRAITS
        case CallProtocol.HTTP2:
            return HTTP2_TRAITS
        case CallProtocol.GRPC:
            return GRPC_TRAITS
        case CallProtocol.REDIS:
            return REDIS_TRAITS
        case CallProtocol.POSTGRESQL:
            return POSTGRESQL_TRAITS
        case CallProtocol.MYSQL:
            return MYSQL_TRAITS
        case CallProtocol.MONGODB:
            return MONGODB_TRAITS
        case CallProtocol.TLS | CallProtocol.UDP | CallProtocol.UNKNOWN:
            return OPAQUE_TRAITS
        case _:
            assert_never(protocol)


def create_parser(protocol: CallProtocol, calls: Conversation, *, is_from_start: bool) -> Parser | None:
    """Return a parser for one connection, or None if the protocol cannot be read."""
    match protocol:
        case CallProtocol.HTTP1:
            return Http1Parser(calls)
        case CallProtocol.HTTP2 | CallProtocol.GRPC:
            return Http2Parser(calls)
        case CallProtocol.REDIS:
            return RedisParser(calls)
        case CallProtocol.POSTGRESQL:
            return PostgresqlParser(calls, is_from_start=is_from_start)
        case CallProtocol.MYSQL:
            return MysqlParser(calls, is_from_start=is_from_start)
        case CallProtocol.MONGODB:
            return MongodbParser(calls)
        case CallProtocol.TLS | CallProtocol.UDP | CallProtocol.UNKNOWN:
            return None
        case _:
            assert_never(protocol)

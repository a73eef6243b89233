"""Finds the traits and the parser of each protocol.

The imports are in the functions, so that a node starts without the parsers and their libraries.
"""

from functools import cache
from typing import assert_never

from ..model.call_protocols import CallProtocol
from .conversation import Conversation, Parser
from .opaque import OPAQUE_TRAITS
from .traits import ProtocolTraits


@cache
def traits_of(protocol: CallProtocol) -> ProtocolTraits:
    """Return what a protocol can do."""
    match protocol:
        case CallProtocol.HTTP1:
            from .http1 import HTTP1_TRAITS

            return HTTP1_TRAITS
        case CallProtocol.HTTP2:
            from .http2 import HTTP2_TRAITS

            return HTTP2_TRAITS
        case CallProtocol.GRPC:
            from .http2 import GRPC_TRAITS

            return GRPC_TRAITS
        case CallProtocol.REDIS:
            from .redis import REDIS_TRAITS

            return REDIS_TRAITS
        case CallProtocol.POSTGRESQL:
            from .postgresql import POSTGRESQL_TRAITS

            return POSTGRESQL_TRAITS
        case CallProtocol.MYSQL:
            from .mysql import MYSQL_TRAITS

            return MYSQL_TRAITS
        case CallProtocol.MONGODB:
            from .mongodb import MONGODB_TRAITS

            return MONGODB_TRAITS
        case CallProtocol.TLS | CallProtocol.UDP | CallProtocol.UNKNOWN:
            return OPAQUE_TRAITS
        case _:
            assert_never(protocol)


def create_parser(protocol: CallProtocol, calls: Conversation, *, is_from_start: bool) -> Parser | None:
    """Return a parser for one connection, or None if the protocol cannot be read."""
    match protocol:
        case CallProtocol.HTTP1:
            from .http1 import Http1Parser

            return Http1Parser(calls)
        case CallProtocol.HTTP2 | CallProtocol.GRPC:
            from .http2 import Http2Parser

            return Http2Parser(calls)
        case CallProtocol.REDIS:
            from .redis import RedisParser

            return RedisParser(calls)
        case CallProtocol.POSTGRESQL:
            from .postgresql import PostgresqlParser

            return PostgresqlParser(calls, is_from_start=is_from_start)
        case CallProtocol.MYSQL:
            from .mysql import MysqlParser

            return MysqlParser(calls, is_from_start=is_from_start)
        case CallProtocol.MONGODB:
            from .mongodb import MongodbParser

            return MongodbParser(calls)
        case CallProtocol.TLS | CallProtocol.UDP | CallProtocol.UNKNOWN:
            return None
        case _:
            assert_never(protocol)

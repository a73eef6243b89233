"""A fork whose image and program the record of Redis lists too. It even keeps the names of Redis."""

from msgspec.structs import replace

from shoal.databases.records import redis

RECORD = replace(redis.RECORD, name="keydb", fork_of="redis")

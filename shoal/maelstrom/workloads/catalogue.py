"""Maps each workload name that `shoal maelstrom test -w` accepts to its class."""

from shoal.maelstrom.workloads.counters import GCounterWorkload, PNCounterWorkload
from shoal.maelstrom.workloads.echo import Echo, UniqueIdsWorkload
from shoal.maelstrom.workloads.kafka import Kafka
from shoal.maelstrom.workloads.sets import Broadcast, GSetWorkload
from shoal.maelstrom.workloads.stores import LinKvWorkload
from shoal.maelstrom.workloads.transactions import ListAppendWorkload, RwRegisterWorkload
from shoal.maelstrom.workloads.workload import Workload

WORKLOADS: dict[str, type[Workload]] = {
    "echo": Echo,
    "unique-ids": UniqueIdsWorkload,
    "broadcast": Broadcast,
    "g-set": GSetWorkload,
    "g-counter": GCounterWorkload,
    "pn-counter": PNCounterWorkload,
    "kafka": Kafka,
    "lin-kv": LinKvWorkload,
    "txn-list-append": ListAppendWorkload,
    "txn-rw-register": RwRegisterWorkload,
}

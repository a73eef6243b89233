"""Maps each workload name that `shoal maelstrom test -w` accepts to its class."""

from shoal.course.maelstrom.workloads.counters import GCounterWorkload, PNCounterWorkload
from shoal.course.maelstrom.workloads.echo import Echo, UniqueIdsWorkload
from shoal.course.maelstrom.workloads.kafka import Kafka
from shoal.course.maelstrom.workloads.lin_kv import LinKvWorkload
from shoal.course.maelstrom.workloads.sets import Broadcast, GSetWorkload
from shoal.course.maelstrom.workloads.transactions import ListAppendWorkload, RwRegisterWorkload
from shoal.course.maelstrom.workloads.workload import Workload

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

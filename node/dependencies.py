"""Bundles the interfaces through which a node does all its I/O, for dependency injection."""

import random
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field

from shoal.kvstore.store import Store

from .datapath.counters import Counters
from .host_kernel.parts import HostParts
from .images.content import EmptyImageContentStore, ImageContentStore
from .interfaces import (
    Clock,
    ControlRpcTransport,
    InternetConnector,
    LinkQueueTimes,
    NullPluginTransport,
    NullPortPublisher,
    NullSwarmStoreProvider,
    Plugins,
    RealMachinePortPublisher,
    SwarmStoreProvider,
    Telemetry,
    Underlay,
)
from .model.advice import ClaimAdvice, always_advise
from .model.host_resources import DEFAULT_ARCHITECTURE
from .programs.simulated_runtime import SimulatedRuntime
from .runtime.runtime import Runtime
from .state.store_cache import Fold, update_view_in_place


@dataclass(frozen=True, slots=True)
class StoreAndRpcInterceptors:
    """Hooks that wrap a node's store clients and RPC transport, so that the simulator can observe them."""

    own: Callable[[Store], Store] = lambda store: store
    swarm: Callable[[Store], Store] = lambda store: store
    control: Callable[[ControlRpcTransport], ControlRpcTransport] = lambda control: control
    fold: Fold = update_view_in_place
    """Updates the view of the swarm's store."""


NewRuntime = Callable[[Clock, random.Random, Counters, HostParts], Runtime]


NewSimulatedRuntime = Callable[
    [Clock, random.Random, Counters, Callable[[str, Exception], None]], SimulatedRuntime
]


@dataclass(frozen=True, slots=True)
class NodeIoDependencies:
    """The objects through which a node does all its I/O, such as its clock, transports and stores.

    ``own`` is the node's local store. ``store`` is the shared store of the swarm that the node is configured
    to join, if there is one.
    """

    clock: Clock
    underlay: Underlay
    control: ControlRpcTransport
    store: Store | None
    own: Store
    telemetry: Telemetry
    outside: RealMachinePortPublisher = NullPortPublisher()  # noqa: RUF009 - it has no state
    plugins: Plugins = NullPluginTransport()  # noqa: RUF009 - likewise
    new_runtime: NewRuntime | None = None
    """Makes the runtime for real programs; None where only stub programs run."""
    new_simulated_runtime: NewSimulatedRuntime = SimulatedRuntime
    """Makes the runtime for stub programs. A simulated world has one that also runs users' programs."""
    key_rng: random.Random = random.SystemRandom()  # noqa: RUF009 - it has no state
    """The rng for keys; by default cryptographically secure."""
    swarm_stores: SwarmStoreProvider = NullSwarmStoreProvider()  # noqa: RUF009 - it has no state
    content: ImageContentStore = EmptyImageContentStore()  # noqa: RUF009 - it has no state
    internet: InternetConnector | None = None
    """The connection to the internet; None if the hosts' LAN has no gateway."""
    interceptors: StoreAndRpcInterceptors = StoreAndRpcInterceptors()
    architecture: str = DEFAULT_ARCHITECTURE
    """The machine's architecture, as uname(2) names it."""
    link_queues: LinkQueueTimes = field(default_factory=lambda: defaultdict[int, float](float))
    """The queues of the links between sites. By default, the node shares them with no other node."""
    claim_advice: ClaimAdvice = always_advise
    """The cluster's memory of the advice that its user has seen."""

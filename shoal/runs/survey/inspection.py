"""Tries each store of a project with its ready client, and finds its proxies and its data folders."""

from collections.abc import Callable, Collection, Iterator, Sequence
from pathlib import PurePosixPath

from msgspec.structs import replace

from shoal.databases.catalog import SYSTEMS, are_related, server_programs_of
from shoal.databases.processes import systems_in
from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.stores import WorkloadStore
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.gaps import Gap
from shoal.node.model.mount import KEPT
from shoal.runs.ready_clients.data_places import data_places
from shoal.runs.ready_clients.preparation import prepare_store
from shoal.runs.survey.servers import POLL_S, ServerFinder
from shoal.scenario.results.stores import DataPlace, join_names, peers_of_members
from shoal.scenario.results.survey import FoundStore, Survey
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.system.machine import timeouts
from shoal.testbed.interface import StepFailed, Testbed

STORE_S = 60.0
"""How long a store may take to accept a write, once its project has stopped changing."""
PROXY_S = 25.0
"""How long a proxy may take to find the primary."""
ROUNDS_MAX = 3
"""A cluster can grow while it is inspected. If it still does after these rounds, the last result counts."""
SYSTEM_FOLDERS = ("/", "/etc", "/home", "/opt", "/run", "/usr", "/usr/local", "/var", "/var/lib")
"""These hold too much else to become a data folder."""
REST = "play the saved scenario to judge only the rest"
_ADDED = 1


async def survey_deployment(testbed: Testbed, docker: DockerClient, say: Callable[[str], None]) -> Survey:
    """Return the stores that run in a deployed Compose project. Raises Unsupported."""
    finder = ServerFinder(testbed, docker, say)
    inspector = _StoreInspector(finder, testbed, docker)
    found = await finder.wait_for_stores()
    for _ in range(ROUNDS_MAX):
        stores = [await inspector.inspect(store) for store in found]
        if (later := await finder.look()) == found:
            break
        found = await finder.wait_for_stores() or later  # a cluster has grown meanwhile
    stores = [await inspector.with_silent_servers(store) for store in stores]
    stores = [await inspector.with_proxies(store, stores) for store in stores]
    placed = {name for store in stores for name in (*store.members, *store.coordinators)}
    others = tuple(name for name in finder.names if name not in placed)
    running = {name for name in others if finder.containers[name].processes}
    stores = [replace(store, peers=_peers_of(store, running, finder)) for store in stores]
    gaps = [*inspector.gaps, *(gap for name in others for gap in _gaps_of_other(name, finder))]
    never_restarted = {
        docker.containers[name].service for name in sorted(placed) if await _is_never_restarted(name, docker)
    }
    return Survey(
        stores=tuple(stores),
        others=others,
        never_restarted=tuple(sorted(never_restarted)),
        gaps=tuple(dict.fromkeys(gaps)),
    )


async def _is_never_restarted(name: str, docker: DockerClient) -> bool:
    inspected = await docker.try_inspect(name)
    return inspected is not None and inspected.host_config.restart_policy.name in ("", "no")


def _peers_of(store: FoundStore, candidates: set[str], finder: ServerFinder) -> tuple[str, ...]:
    return tuple(sorted(candidates & peers_of_members(store.members, finder.calls)))


def _gaps_of_other(name: str, finder: ServerFinder) -> Iterator[Gap]:
    """Yield a gap if a container looks like a server, but belongs to no store."""
    answer, system = finder.servers.get(name), finder.expected.get(name)
    if answer is None and system:
        yield Gap("dropped", f"{name} runs {system}, which does not answer without TLS, or not at all", REST)
    elif answer is not None and answer.part != "no store":
        yield Gap("dropped", f"{name} answers as {answer.system}, but belongs to none of the stores", REST)


class _StoreInspector:
    def __init__(self, finder: ServerFinder, testbed: Testbed, docker: DockerClient) -> None:
        self._finder, self._testbed, self._docker = finder, testbed, docker
        self.gaps: list[Gap] = []

    async def inspect(self, found: FoundStore) -> FoundStore:
        """Write to a store, and add what its members have shown."""
        if problem := await self._find_data_in_real_folder(found):
            return replace(found, problem=problem)
        spec = ScenarioTraffic(source=found.routers or found.members, system=found.system, model="set")
        try:
            store = await prepare_store(spec, self._testbed, self._docker, found.members, STORE_S)
        except StepFailed as error:
            return replace(found, problem=str(error))
        data: dict[str, tuple[str, ...]] = {}
        unknown = []
        for name in found.members:
            places = store.members[name].places if name in store.members else ()
            folders = {await self._data_folder(place) for place in places if place.storage != "memory"}
            service = self._docker.containers[name].service
            if usable := folders - {*SYSTEM_FOLDERS}:
                data[service] = tuple(sorted({*data.get(service, ()), *usable}))
            elif folders or not places:
                unknown.append(name)
        if unknown:
            what = f"no power failure of {join_names(unknown)} is tested, because no data folder was found"
            self.gaps.append(Gap("dropped", what, "add its `data` to the saved scenario, and play that"))
        storages = {place.storage for member in store.members.values() for place in member.places}
        return replace(
            found,
            data=data,
            has_unkept_data=bool(storages - {"volume"}),
            failover_s=max(found.failover_s, _failover_s(store)),
        )

    async def with_silent_servers(self, store: FoundStore) -> FoundStore:
        """Add the servers that have not come up. A search of the others would not test the cluster."""
        finder = self._finder
        silent = []
        for name in (name for name in finder.names if name not in finder.servers):
            runs_server = name in finder.expected and are_related(finder.expected[name], store.system)
            if runs_server or await self._is_failed_server(name, store):
                silent.append(name)
        if not silent:
            return store
        problem = f"{store.system} does not answer in {join_names(silent)}: look at the logs"
        return replace(
            store, members=tuple(sorted((*store.members, *silent))), problem=store.problem or problem
        )

    async def _is_failed_server(self, name: str, store: FoundStore) -> bool:
        """Return whether a container has exited with an error, and looks like a server of a store."""
        inspected = await self._docker.try_inspect(name)
        if not inspected or not inspected.state.exit_code:
            return False
        words = " ".join([inspected.path, *inspected.args]).replace("/", " ").split()
        members = [await self._docker.try_inspect(member) for member in store.members]
        has_same_program = any(
            member and (member.image_id, member.path) == (inspected.image_id, inspected.path)
            for member in members
        )
        return has_same_program or not set(words).isdisjoint(server_programs_of(store.system))

    async def _find_data_in_real_folder(self, store: FoundStore) -> str:
        """Say which member works in a folder of the user, which got no private copy; "" if none does."""
        if self._testbed.has_virtual_time:  # the guest kernel gets copies of all mounts
            return ""
        for name in store.members:
            if not (inspected := await self._docker.try_inspect(name)):
                continue
            binds = {
                mount.destination
                for mount in inspected.mounts
                if mount.type == "bind" and f"/{KEPT}/" not in mount.source
            }
            for place in data_places(store.system, name, self._finder.containers[name], inspected, ()):
                if place.mount_point in binds:
                    return (
                        f"{name} keeps its data in your own folder, so Shoal writes nothing to it. Give the "
                        f"service the label `shoal.data: {place.mount_point}`, to test a private copy"
                    )
        return ""

    async def with_proxies(self, found: FoundStore, stores: Sequence[FoundStore]) -> FoundStore:
        """Add the containers through which a write reaches a store."""
        if found.problem:
            return found
        placed = {name for store in stores for name in (*store.members, *store.coordinators)}
        for name in [name for name in self._finder.names if name not in placed]:
            if not await self._may_be_proxy(name, found):
                continue
            spec = ScenarioTraffic(source=(name,), to=name, system=found.system, model="set")
            try:
                store = await prepare_store(spec, self._testbed, self._docker, found.members, PROXY_S)
            except StepFailed as error:
                self.gaps.append(Gap("dropped", f"no client writes through {name}, because {error}", REST))
                found = replace(found, coordinators=(*found.coordinators, name))
                continue
            if store.members:
                proxies = found.proxies | {name: store.ports[name]}
                found = replace(found, coordinators=(*found.coordinators, name), proxies=proxies)
        return found

    async def _may_be_proxy(self, name: str, store: FoundStore) -> bool:
        """Return whether a container speaks a store's protocol. A proxy does so only once it has a server."""
        finder = self._finder
        if answer := finder.servers.get(name):
            return answer.part == "proxy" and are_related(answer.system, store.system)
        # A proxy may first have to learn the members from the coordinators.
        parts = {*store.members, *store.coordinators}
        calls_store = any(caller == name and callee in parts for caller, callee in finder.calls)
        deadline = timeouts.Deadline(PROXY_S)
        while finder.containers[name].ports and not systems_in(finder.containers[name]):
            if await finder.speaks(name, store.system):
                return True
            if deadline.is_over() or not calls_store:
                break
            await self._testbed.sleep_until(self._testbed.now() + POLL_S)
        return False

    async def _data_folder(self, place: DataPlace) -> str:
        if place.storage != "container":
            return place.mount_point
        listing = api.containers.changes(place.container)
        try:
            changes = await self._docker.send_to_host_of(place.container, listing)
        except EngineApiError:
            changes = []
        return folder_for_volume(place.folder, {change.path for change in changes if change.kind == _ADDED})


def folder_for_volume(folder: str, added: Collection[str]) -> str:
    """Return where a volume can hold a data folder. ``added`` are the paths that the image does not have.

    That is the nearest folder of the image, whose owner the volume takes over. A volume at a new path would
    belong to root, and its server could neither create nor remove it.
    """
    path = PurePosixPath(folder)
    while str(path) in added and str(path.parent) not in SYSTEM_FOLDERS:
        path = path.parent
    return str(path)


def _failover_s(store: WorkloadStore) -> float:
    setting = SYSTEMS[store.spec.system].failover_setting
    if setting is None or (setting.needs_shards and not store.shards):
        return 0.0
    values = [member.settings.get(setting.name, "") for member in store.members.values()]
    return max((int(value) * setting.unit_s for value in values if value.isdecimal()), default=0.0)

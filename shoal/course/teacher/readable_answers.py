"""Finds lab answers that a student could simply read from `docker ps`, `inspect`, `top` or `logs`.

Output can contain an answer by chance: every cluster shows the addresses of all hosts, for example. So the
cluster is built again with a seed that has a different answer, and fields that still show the first answer
are not leaks. If all seeds have the same answer, only the text that the lab supplies is searched, such as
commands, labels and logs.
"""

import re
from collections.abc import Iterator
from contextlib import closing
from functools import cache, partial
from typing import Any, NamedTuple

from shoal.course.answer_comparison import contains_whole_value
from shoal.course.checks.cluster_checks import initial_cluster_state
from shoal.course.loading.load import LabFile
from shoal.docker import api
from shoal.engines.simulator.cluster.pacing import SimulationDriver
from shoal.engines.simulator.testbed import SimulatedTestbed

LOOKS_S = (0.0, 1.3, 2.9, 30.0)
"""When the cluster is read. The intervals differ, so that `docker top` meets each part of a loop."""
LOG_LINES = 10_000
OTHER_SEEDS = 20
"""How many seeds are tried for a student with another answer."""
SHARED_CHARACTERS_MIN = 3
"""The minimum length of a shared answer that is searched for. A short one, such as 1, occurs by chance."""
WRITTEN = frozenset({"Args", "Cmd", "Command", "Entrypoint", "Env", "Labels", "Options", "Processes", "log"})
"""The fields whose text comes from a lab and its programs."""
COUNTERS = frozenset({"Pid", "Index"})
_TIME = re.compile(r"(\d{4}-\d\d-\d\dT|\d\d/\w{3}/\d{4}:)\d\d:\d\d:[\d.]+")


class DockerOutputString(NamedTuple):
    """One string in the output of a docker command, with the command and the JSON path that lead to it."""

    command: str
    path: tuple[str, ...]
    """The JSON keys that lead to the text."""
    text: str


def find_leaked_answers(file: LabFile, seed: int) -> Iterator[str]:
    """Yield a message for each lab answer that docker commands reveal before the student does any work.

    Questions that lab.yaml lists under `readable` are meant to be answered that way, and are skipped.
    """
    lab, shown_for = file.parse_with_seed(seed), cache(partial(_docker_output_for_seed, file))
    for fact, answer in lab.correct_answers.items():
        if lab.cluster is None or lab.needs_real_programs or fact in lab.readable or not answer:
            continue
        if not (places := [place for place in shown_for(seed) if contains_whole_value(place.text, answer)]):
            continue
        seeds = range(seed + 1, seed + 1 + OTHER_SEEDS)
        if other := next(
            (other for other in seeds if file.parse_with_seed(other).correct_answers[fact] != answer), None
        ):
            anyway = {
                place.path[-1] for place in shown_for(other) if contains_whole_value(place.text, answer)
            }
            places = [place for place in places if place.path[-1] not in anyway]
        elif len(answer) >= SHARED_CHARACTERS_MIN:
            places = [place for place in places if WRITTEN.intersection(place.path)]
        else:
            continue
        if places:
            command, path, _ = places[0]
            yield (
                f'"{command}" shows the answer for "{fact}", {answer}, in {".".join(path)}: '
                f'hide it, or add {fact} to "readable" if the task is to read it there'
            )


def _docker_output_for_seed(file: LabFile, seed: int) -> list[DockerOutputString]:
    initial = initial_cluster_state(file.parse_with_seed(seed), seed)
    with closing(SimulationDriver(initial, (), lambda *_: None, is_script=True)) as driver:
        return driver.simulation.run_coroutine(_sample_docker_output(driver.simulation.testbed))


async def _sample_docker_output(testbed: SimulatedTestbed) -> list[DockerOutputString]:
    found, begin = list[DockerOutputString](), testbed.now()
    for after_s in LOOKS_S:
        await testbed.sleep_until(begin + after_s)
        for node in testbed.node_names():
            for command, output in (await _collect_docker_command_outputs(testbed, node)).items():
                found += _texts_in_json(command, (), output)
    return list(dict.fromkeys(found))


async def _collect_docker_command_outputs(testbed: SimulatedTestbed, node: str) -> dict[str, object]:
    """Return the output of `docker inspect`, `top`, `logs` and similar commands on a host, by command.

    `docker ps` is left out, because `docker inspect` shows the same information.
    """

    async def whole(call: api.Call[Any]) -> object:
        shown = await api.try_send(testbed, node, call.whole())
        return {} if shown is None else shown  # a student gets that error, too

    outputs: dict[str, object] = {}
    for container in await api.try_send(testbed, node, api.containers.ps(ended=True)) or ():
        name = container.name
        top = await api.try_send(testbed, node, api.containers.top(container.id))
        processes = top.processes if top and top.processes else ()
        outputs[f"docker inspect {name}"] = await whole(api.containers.inspect(container.id))
        outputs[f"docker top {name}"] = {"Processes": [columns[-1] for columns in processes]}
        outputs[f"docker logs {name}"] = {
            "log": (await testbed.clients.tail_container_logs(node, name, LOG_LINES)).text
        }
    for network in await api.try_send(testbed, node, api.networks.ls()) or ():
        outputs[f"docker network inspect {network.name}"] = await whole(api.networks.inspect(network.id))
    outputs["docker service inspect"] = await whole(api.services.ls())
    outputs["docker node inspect"] = await whole(api.swarm.nodes())
    outputs["docker volume inspect"] = await whole(api.volumes.ls())
    outputs["docker service ps"] = await whole(api.services.tasks())
    return outputs


def _texts_in_json(command: str, path: tuple[str, ...], value: object) -> Iterator[DockerOutputString]:
    """Yield each string in a docker command's JSON output that could reveal the answer to a lab question.

    This covers values, and keys such as names and ports. Timestamps and counters are left out.
    """
    if isinstance(value, dict):
        for key, inner in value.items():
            if path and not key[:1].isupper():  # a name or a port, not a field of Docker's
                yield DockerOutputString(command, path, key)
            if key not in COUNTERS:
                yield from _texts_in_json(command, (*path, key), inner)
    elif isinstance(value, list):
        for inner in value:
            yield from _texts_in_json(command, path, inner)
    elif value is not None:
        yield DockerOutputString(command, path, _TIME.sub("", str(value)))

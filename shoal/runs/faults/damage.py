"""Damages a file in a data folder, by flipping bits or truncating it.

A temporary helper container mounts the same volumes and edits the file. So this works whether or not the
user's container runs, and whoever owns the file.
"""

import json

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.container_body import FOREVER
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.mount import DATA_LABEL
from shoal.scenario.schema.containers import normalize_folder_paths
from shoal.scenario.schema.model import DamageStep
from shoal.testbed.interface import StepFailed, Testbed

PROGRAM = """
import glob, json, os, random, sys
pattern, flips, cut, seed = json.loads(sys.argv[1])
files = [path for path in glob.glob(pattern) if os.path.isfile(path) and os.path.getsize(path)]
if not files:
    sys.exit(f"no file that matches {pattern} has any data: name another, or choose a later time")
path = max(files, key=os.path.getmtime)
size, file = os.path.getsize(path), os.open(path, os.O_RDWR)
bits = sorted(random.Random(seed).sample(range(8 * size), min(flips, 8 * size)))
for bit in bits:
    os.pwrite(file, bytes([os.pread(file, 1, bit // 8)[0] ^ 1 << bit % 8]), bit // 8)
if cut:
    os.ftruncate(file, max(0, size - cut))
os.fsync(file)
places = ", ".join(str(bit // 8) for bit in bits[:5])
if len(bits) > 5:
    places += ", ..."
result = f"changed at offset {places}" if flips else f"{max(0, size - cut):,} are left"
print(f"{path} had {size:,} bytes; {result}")
"""


async def damage_file(step: DamageStep, testbed: Testbed, docker: DockerClient, seed: str) -> str:
    """Damage the file that a step names, and return a description of the damage. Raises StepFailed."""
    if (placed := docker.containers.get(step.container)) is None:
        raise StepFailed(f'there is no container "{step.container}"')
    folders = normalize_folder_paths(placed.spec.data)
    if not any(step.file.startswith(f"{folder}/") for folder in folders):
        raise StepFailed(f"{step.file} is in no data folder of {step.container}: name its folder in `data`")
    if docker.was_container_host_killed(step.container):
        raise StepFailed(f"{placed.node} is down: choose a time at which the host runs")
    body = {
        "Image": "python:built-in",
        "Cmd": FOREVER,
        "Labels": {DATA_LABEL: ":".join(folders)},
        "HostConfig": {"NetworkMode": "none", "VolumesFrom": [step.container]},
    }
    try:
        identity = (await api.send(testbed, placed.node, api.containers.create(body))).id
    except EngineApiError as error:
        raise StepFailed(str(error)) from None
    removal = api.containers.remove(identity, force=True)
    try:
        await api.send(testbed, placed.node, api.containers.start(identity))
    except EngineApiError as error:
        await api.try_send(testbed, placed.node, removal)
        raise StepFailed(str(error)) from None
    command = ("python", "-c", PROGRAM, json.dumps([step.file, step.flip, step.truncate, seed]))
    done = await testbed.exec_in_container(placed.node, identity, command)
    await api.try_send(testbed, placed.node, removal)
    if done.code != 0:
        raise StepFailed(last_line(done.text))
    return last_line(done.text)

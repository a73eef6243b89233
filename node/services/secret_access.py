"""Decides which nodes can read a secret: all managers, and any node with a task that needs the secret.

For each such node, the store holds a copy of the secret's key, encrypted for that node (sealing.py). One of
the managers that can read the secret adds missing copies, and deletes those that are no longer needed.
"""

import asyncio
import random
from collections.abc import Iterable, Mapping
from functools import partial

from msgspec.structs import replace

from shoal.kvstore.store import Compare, Delete, Put, Transaction

from ..errors import Failed, Unavailable
from ..interfaces import Clock
from ..model.causes import current_causes
from ..model.member import Member, NodeRecord
from ..model.service import SecretKeyRecord, SecretRecord, TaskRecord, TaskStatusRecord
from ..model.steps import Causes
from ..state import keys
from ..state.codec import encode
from ..state.store_cache import StoreCache
from ..state.view import Changes, View
from ..swarm.membership import Membership
from .orchestrator.task_facts import has_ended
from .sealing import (
    DecryptionError,
    decrypt_key_for_node,
    decrypt_with_key,
    encrypt_key_for_node,
    encrypt_with_new_key,
    public_key_of,
)

QUIET_S = 0.05
"""Debounce delay, so that a burst of changes is handled at once."""
RETRY_S = 1.0
KEYS_MAX = 60
"""Maximum number of key writes and deletions per transaction."""


class SecretKeyManager:
    """Encrypts and decrypts swarm secrets on one node. On a manager, it also gives their keys to other nodes.

    ``rng`` generates keys, so it must be unpredictable.
    """

    def __init__(self, swarm: StoreCache, membership: Membership, clock: Clock, rng: random.Random) -> None:
        self._swarm = swarm
        self._membership = membership
        self._clock = clock
        self._rng = rng
        self._private_key = b""
        self._wakeup = asyncio.Event()
        self._causes: dict[str, Causes] = swarm.recorder.new_table()
        """For a trace: what has last changed a task with a secret, by the secret's id."""
        swarm.listeners.append(self._on_store_changes)

    def set_private_key(self, private_key: bytes) -> None:
        """Set the node's private key. Call this before the node enters a swarm."""
        self._private_key = private_key
        self._membership.public_key = public_key_of(private_key)

    # -- seal and read ----------------------------------------------------------------------------

    def encrypt_secret(self, record: SecretRecord, data: bytes) -> tuple[SecretRecord, tuple[Put, ...]]:
        """Encrypt a new secret. Return its record, and the store writes that give its key to every manager.

        The caller must commit the record and these writes in one transaction.
        """
        sealed, key = encrypt_with_new_key(data, self._rng)
        managers = [node for node in _nodes_with_public_key(self._swarm.view) if node.role == "manager"]
        return replace(record, sealed=sealed), tuple(
            self._put_encrypted_key(record.id, node, key) for node in managers
        )

    def read(self, secret: SecretRecord) -> bytes | None:
        """Decrypt a swarm secret, or return None if this node has not been given the secret's key.

        Raises Failed if decryption fails.
        """
        held = self._swarm.view.services.secret_keys.get(secret.id, {}).get(self._membership.me.id)
        if held is None or held.public_key != self._membership.public_key:
            return None
        try:
            return decrypt_with_key(secret.sealed, decrypt_key_for_node(held.sealed, self._private_key))
        except DecryptionError as error:
            raise Failed(f"secret {secret.name} cannot be read: {error}") from None

    # -- access -----------------------------------------------------------------------------------

    def _on_store_changes(self, changes: Changes) -> None:
        kinds = NodeRecord, Member, SecretRecord, SecretKeyRecord, TaskRecord, TaskStatusRecord
        if self._membership.is_manager and changes.of_record_types(*kinds):
            self._wakeup.set()
            if self._swarm.recorder.is_on:
                self._note_causes(changes)

    def _note_causes(self, changes: Changes) -> None:
        for change in changes:
            record: object = change.after or change.before
            if isinstance(record, TaskStatusRecord):
                record = self._swarm.view.services.tasks.get(record.task)
            if isinstance(record, SecretRecord):
                self._causes[record.id] = current_causes()
            elif isinstance(record, TaskRecord):
                self._causes |= dict.fromkeys(secret_ids_of_task(record), current_causes())

    async def distribute_keys_forever(self) -> None:
        """Keep granting and revoking nodes' keys to secrets as their needs change, until cancelled."""
        while True:
            await self._wakeup.wait()
            await self._clock.sleep(QUIET_S)
            self._wakeup.clear()
            causes = dict(self._causes)
            self._causes.clear()
            try:
                await self._swarm.commit_change(
                    self._plan_key_grants_and_revocations, causes_of=partial(_causes_of_key, causes)
                )
            except Unavailable:
                await self._clock.sleep(RETRY_S)
                self._wakeup.set()

    def _plan_key_grants_and_revocations(self, view: View) -> Transaction:
        """Build the transaction that grants and revokes nodes' access to the decryption keys of secrets.

        One manager is responsible for each secret. Only the secrets for which this node is responsible are
        included.
        """
        held = view.services.secret_keys
        if not view.services.secrets and not held:
            return Transaction()
        wanted = _authorized_nodes_by_secret(view)
        operations: list[Put | Delete] = []
        for secret in sorted(wanted.keys() | held.keys()):
            if self._manager_distributing_key(view, secret) != self._membership.me.id:
                continue
            present, readers = held.get(secret, {}), wanted.get(secret, {})
            missing = [
                node
                for identity, node in sorted(readers.items())
                if identity not in present or present[identity].public_key != node.public_key
            ]
            if missing:
                own = present[self._membership.me.id]
                key = decrypt_key_for_node(own.sealed, self._private_key)
                operations += [self._put_encrypted_key(secret, node, key) for node in missing]
            operations += [
                Delete(_encrypted_key_path(secret, node)) for node in sorted(present.keys() - readers.keys())
            ]
        batch = tuple(operations[:KEYS_MAX])
        return Transaction(
            tuple(Compare(operation.key, view.revision_of_key(operation.key)) for operation in batch), batch
        )

    def _manager_distributing_key(self, view: View, secret: str) -> str:
        """Return the id of the manager responsible for distributing a secret's key to other nodes.

        Of the live managers that have the key, the first in name order is chosen. If the secret has been
        deleted, any live manager qualifies, since the key's copies only need to be removed.
        """
        held = view.services.secret_keys.get(secret, {})
        for name in sorted(view.members):
            node = view.nodes.get(name)
            if node is None or node.role != "manager":
                continue
            own = held.get(node.id)
            if secret not in view.services.secrets or (own and own.public_key == node.public_key):
                return node.id
        return ""

    def _put_encrypted_key(self, secret: str, node: NodeRecord, key: bytes) -> Put:
        sealed = encrypt_key_for_node(key, node.public_key, self._rng)
        record = SecretKeyRecord(secret=secret, node=node.id, public_key=node.public_key, sealed=sealed)
        return Put(_encrypted_key_path(secret, node.id), encode(record))


def _encrypted_key_path(secret: str, node: str) -> str:
    return f"{keys.SECRET_KEYS}{secret}/{node}"


def _nodes_with_public_key(view: View) -> Iterable[NodeRecord]:
    """Return the nodes that have published a public key."""
    return [node for node in view.nodes.values() if node.public_key]


def _causes_of_key(causes: Mapping[str, Causes], operation: Put | Delete) -> Causes:
    return causes.get(operation.key.removeprefix(keys.SECRET_KEYS).partition("/")[0], ())


def _authorized_nodes_by_secret(view: View) -> Mapping[str, Mapping[str, NodeRecord]]:
    """Return the nodes that should have access to each secret, by secret id and node id."""
    nodes = {node.id: node for node in _nodes_with_public_key(view)}
    managers = {node.id: node for node in nodes.values() if node.role == "manager"}
    wanted = {secret: dict(managers) for secret in view.services.secrets}
    for node in nodes.values():
        for task in view.services.tasks_on_node(node.id).values():
            if task.is_wanted and not has_ended(view.services.task_status(task)):
                for secret in secret_ids_of_task(task):
                    if secret in wanted:
                        wanted[secret][node.id] = node
    return wanted


def secret_ids_of_task(task: TaskRecord) -> tuple[str, ...]:
    """Return the ids of the secrets that a task uses."""
    container = task.spec.container_spec
    return tuple(secret.secret_id for secret in container.secrets) if container is not None else ()

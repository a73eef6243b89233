"""The key layout of a store. Most keys are one of these prefixes plus an id, such as NETWORKS + id.

Each row below shows a key and what is stored under it:

    /shoal/v1/swarm                         the swarm itself: its settings, its authority
    /shoal/v1/nodes/NODE                    a node of the swarm, alive or not
    /shoal/v1/former_nodes/ID               a node that has left, and whose name another node has now
    /shoal/v1/members/NODE                  the same while it is alive (under its lease)
    /shoal/v1/networks/NETWORK              a network
    /shoal/v1/networks_guard                the VNI given out last; written again whenever a network is
                                            created or removed, so that two such changes conflict
    /shoal/v1/endpoints/NETWORK/ENDPOINT    a container's endpoint in a network
    /shoal/v1/addresses/NETWORK/ADDRESS     which endpoint has an address; created only if absent
    /shoal/v1/last_address/NETWORK          the last one given out in each subnet; written again by
                                            every allocation
    /shoal/v1/network_keys                  the keys of encrypted overlays, from the first such network on
    /shoal/v1/turns/LEASE                   the ticket of a change that waits for a guard (under a lease)
    /shoal/v1/join_tokens                   the secrets with which new nodes join (with TLS only)
    /shoal/v1/joining/NODE                  the name of a new node that is not a member yet (under a lease)
    /shoal/v1/services/SERVICE              a service
    /shoal/v1/services_guard                the port chosen last; written again whenever the name or ports of
                                            a service change, so that two such changes conflict
    /shoal/v1/tasks/TASK                    a task; only the leader writes it while any node runs
    /shoal/v1/task_status/TASK              the status that the task's node reports
    /shoal/v1/leader                        the manager that leads (under its lease)
    /shoal/v1/secrets/SECRET                a secret, sealed
    /shoal/v1/secret_keys/SECRET/NODE       the secret's key, sealed for a node that may read it
    /shoal/v1/configs/CONFIG                a config
    /shoal/v1/containers/CONTAINER          a container (in a node's own store only)
    /shoal/v1/volumes/VOLUME                a volume (own store only)
    /shoal/v1/images/IMAGE                  an image (own store only)
    /shoal/v1/debts/NUMBER                  a call that undoes what a plugin did (own store only)
    /shoal/v1/identity                      the ids of a node (own store only)
    /shoal/v1/enrolment                     the swarm that the node has joined (own store only)
    /shoal/disks/CONTAINER/...              the files that a container has written, and its log (own
                                            store only; under another root, because nobody watches it)

The swarm's store and a node's own have the same layout, so the same code serves both scopes.
"""

ROOT = "/shoal/v1/"
NOTHING = ROOT + "nothing/"
"""No key has this prefix, so listing it only tells the store's revision."""
SWARM = ROOT + "swarm"
NODES = ROOT + "nodes/"
FORMER_NODES = ROOT + "former_nodes/"
MEMBERS = ROOT + "members/"
NETWORKS = ROOT + "networks/"
NETWORKS_GUARD = ROOT + "networks_guard"
ENDPOINTS = ROOT + "endpoints/"
ADDRESSES = ROOT + "addresses/"
LAST_ADDRESS = ROOT + "last_address/"
NETWORK_KEYS = ROOT + "network_keys"
TURNS = ROOT + "turns/"
SERVICES = ROOT + "services/"
SERVICES_GUARD = ROOT + "services_guard"
TASKS = ROOT + "tasks/"
TASK_STATUS = ROOT + "task_status/"
LEADER = ROOT + "leader"
SECRETS = ROOT + "secrets/"
SECRET_KEYS = ROOT + "secret_keys/"
CONFIGS = ROOT + "configs/"
CONTAINERS = ROOT + "containers/"
IMAGES = ROOT + "images/"
VOLUMES = ROOT + "volumes/"
COMPENSATIONS = ROOT + "debts/"
IDENTITY = ROOT + "identity"
ENROLMENT = ROOT + "enrolment"
JOIN_TOKENS = ROOT + "join_tokens"
JOINING = ROOT + "joining/"
DISKS = "/shoal/disks/"


def endpoint(network_id: str, identity: str) -> str:
    """Return the key of an endpoint's record."""
    return f"{ENDPOINTS}{network_id}/{identity}"


def address(network_id: str, text: str) -> str:
    """Return the key that holds the owner of an address, such as "10.0.1.3", in a network."""
    return f"{ADDRESSES}{network_id}/{text}"


def disk(identity: str) -> str:
    """Return the prefix of all keys of a container's disk."""
    return f"{DISKS}{identity}/"


def is_durable(key: str) -> bool:
    """Return whether a change of this key in a node's own store must wait for the disk.

    Logs change too often for that, and a node that starts releases its endpoints and their addresses anyway.
    """
    return not key.startswith((DISKS, ENDPOINTS, ADDRESSES, LAST_ADDRESS))

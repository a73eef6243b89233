"""Swarm services: the desired state, the leader's orchestration, and running tasks on each node.

Each row below shows a module and its job:

swarm_services.py   wires up these components for one node, and starts them
services.py         `docker service`: finds services, and writes their specs to the store
service_changes.py  builds the transactions that create, update and remove services
task_list.py        tasks as `docker service ps` shows them
manager_events.py   swarm events, for `docker events` on managers
orchestrator/       the leader's decisions, as pure functions: which tasks exist, and where they run
leader.py           elects a leader among the managers, and runs the orchestrator on it
task_logs.py        reads the logs of tasks, including those on other nodes
sealing.py          encrypts secrets, so that only the nodes that need them can read them
secret_access.py    gives a secret's key to the managers, and to nodes with a task that uses the secret
task_runner.py      on each node: runs the containers of its tasks, and reports their status
"""

"""Decides which tasks the swarm has, and where they run. Only the leader asks, and nothing here waits.

    view, context --> decide --> transaction, and when to look again

decide.py       one decision: service after service, then the scheduler, then old records
context.py      what a decision knows besides the records: the time, and what the leader has seen
observations.py what a manager has seen happen, and when
draft.py        the changes of one decision, until its transaction is full
plan.py         one service in a decision: its slots, and what is changed in them
restarts.py     replaces tasks that have ended, or whose node is gone
replicated.py   how many slots there are; per_node.py and jobs.py: the same for the other modes
updates.py      replaces tasks that are out of date; update_rules.py: how, and what counts as a failure
scheduler.py    chooses a node for each task that has none (filters.py, branches.py, node_load.py)
history.py      deletes old records
up_to_date.py   whether a task still is what its service wants

Nothing is remembered between two decisions. All that counts stands in the records, so a new leader finishes
what another one has begun. Source of the rules: swarmkit, manager/orchestrator and manager/scheduler.
"""

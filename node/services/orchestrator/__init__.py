"""Decides which tasks the swarm has, and where they run. Only the leader calls this, and it does no I/O.

One pass of the orchestrator is called a decision. It reads the view, and returns a transaction to commit
and the time at which to decide again.

Each row below shows a module and its job:

decide.py       one decision: service by service, then the scheduler, then task history
context.py      a decision's inputs besides the records: the time, and the leader's observations
observations.py when a manager saw nodes go down and tasks start
draft.py        collects the changes of one decision, until its transaction is full
plan.py         one service during a decision: its slots, and the changes to them
restarts.py     replaces tasks that have ended, or whose node is gone
replicated.py   scales the number of slots; per_node.py and jobs.py do the same for the other modes
updates.py      rolling updates; update_rules.py: their configuration, and what counts as a failure
scheduler.py    assigns a node to each pending task (filters.py, branches.py, node_load.py)
history.py      deletes the records of old tasks
up_to_date.py   whether a task still matches its service's spec

No state is kept between decisions. Everything that matters is in the records, so a new leader finishes what
the previous one began. Source of the rules: swarmkit, manager/orchestrator and manager/scheduler.
"""

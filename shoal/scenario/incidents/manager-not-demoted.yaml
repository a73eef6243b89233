title: A host that is gone cannot be removed from the swarm
issue: moby#24972
sees: |
  A host broke down and will never come back. `docker node ls` still shows it as Down. `docker node rm` refuses to
  remove it, even with `--force`.
reproduce:
  - {run: "shoal kill node-3 && sleep 5"}
diagnosis:
  - {on: node-1, run: docker node rm --force node-3, fails: true, shows: "must be demoted to worker before removal"}
  - {on: node-1, run: docker node ls, shows: "node-3 is Down, but still has a manager status: Unreachable."}
  - {on: node-1, run: "docker info --format '{{.Swarm.Managers}} managers'", shows: "The dead host counts as a manager."}
cause: |
  The host was a manager. Managers need a Raft quorum, and a dead one still counts. If one of three is dead, the swarm
  cannot lose another one. So Docker does not remove a manager by accident: it must become a worker first.
remedy: |
  Demote the host, then remove it. Do this at once, while most managers are alive: without a quorum, Docker refuses
  it. If you know in advance that a manager goes away, demote it before you switch it off.
fix:
  - {on: node-1, run: docker node demote node-3}
  - {on: node-1, run: docker node rm node-3}
  - {on: node-1, run: docker node ls, shows: "Two managers, and both are alive."}
fixed:
  add:
    - {at: 6s, do: update-node, node: node-3, role: worker}
fails: must be demoted to worker before removal
---
title: A host that is gone cannot be removed from the swarm
timeline:
  - {at: 1s, do: kill, node: node-3}
  - {at: 7s, do: remove-node, node: node-3}

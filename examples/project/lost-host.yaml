# A Compose project runs on three hosts, and the host of its database loses power for eight seconds.
#
# Expect that requests fail meanwhile, and that the entry from before is still there afterwards.
# Play it with `shoal play`. docs/reference/experiments/compose-projects.md explains each line.
title: The host of the database is lost
compose: ./compose.yaml
place: {db: node-2, cache: node-3}
traffic:
  - {from: client, to: proxy, kind: fetch, timeout: 3s}
timeline:
  - {at: 1s, do: exec, container: client, command: [wget, -qO-, --post-data, name=Ada, proxy]}
  - {at: 3s, do: kill, node: node-2, for: 8s}
  - {at: 12s, do: exec, container: client, command: [wget, -qO-, proxy], prints: Ada, within: 60s}
lasts: 20s

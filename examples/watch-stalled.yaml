# etcd answers node-3, but does not send it any watch events. node-3 is connected, but out of date.
#
# What you can learn: A container that starts on another host does not exist for node-3. Its name does not
# resolve there, but it does on all other hosts. This is a typical reason for "it works on two hosts, but not
# on the third". When the fault ends, node-3 gets all the events at once.
title: A stalled watch
nodes: 3
networks:
  app: {driver: overlay}
containers:
  near: {on: node-2, network: app}
  far:  {on: node-3, network: app}
timeline:
  - {at: 2s, do: watch-stalled, on: [node-3], for: 10s}
  - {at: 3s, do: run, name: web, container: {on: node-1, network: app, image: nginx}}
  - {at: 4s, do: expect, from: near, fetches: web, within: 2s}
  - {at: 6s, do: expect, from: far, resolves: web, addresses: []}
  - {at: 12s, do: expect, from: far, fetches: web, within: 3s}

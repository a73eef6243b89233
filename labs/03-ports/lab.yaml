title: Host and ports
aim: let other machines in, with -p or the host's network
vary:
  web, direct, late: [shop, blog, wiki, news, forum, atlas, radio]
  port: 8100-8999
  asker: [node-1, node-3]
hints:
  - docker ps shows which port of the host leads where. docker ps -a and docker logs tell about a container that has ended.
  - In -p A:B, A is the port of the host. nginx listens on port 80.
  - With --network host there is nothing to translate, so -p means nothing. A port has one owner, and that is who came first.
cluster:
  nodes: 3
  containers:
    mirror: {on: node-2, image: nginx, network: host}
facts:
  source: Which client address does mirror see, if a container on a bridge of <<asker>> asks? Leave out the port.
  survivor: You start <<direct>> and then <<late>> in the host's network. Which of them runs a minute later?
checks:
  - name: A published port
    points: 2
    conditions:
      - why: No container <<web>> runs on node-1.
        inspect: {container: <<web>>, on: node-1, field: State.Running}
        is: true
      - {why: <<web>> is no nginx., inspect: {container: <<web>>, on: node-1, field: Config.Cmd}, contains: nginx}
      - why: node-2 gets no page from port <<port>> of node-1.
        hint: The ports may be the wrong way round; that of the host comes first. No other machine reaches a port on 127.0.0.1 only.
        steps:
          - {do: run, name: check-visitor, container: {on: node-2, network: host}}
          - {do: expect, from: check-visitor, fetches: "192.168.65.2:<<port>>", within: 3s}
      - why: The page at port <<port>> is not that of <<web>>.
        hint: Another container publishes the port.
        inspect: {container: <<web>>, on: node-1, field: HostConfig.PortBindings}
        contains: "<<port>>"
  - name: The way out
    points: 1
    conditions:
      - only: node-1
        why: &source mirror sees another address.
        hint: &source-hint That of a container means nothing outside its host.
        fact: source
        is: 192.168.65.2
      - {only: node-3, why: *source, hint: *source-hint, fact: source, is: 192.168.65.4}
  - name: The network of the host
    points: 1
    conditions:
      - why: node-1 has no container <<direct>> in the network host.
        inspect: {container: <<direct>>, on: node-1, field: HostConfig.NetworkMode}
        is: host
      - why: <<direct>> must run without -p.
        hint: That option does nothing together with --network host. The program opens the port of the host by itself.
        inspect: {container: <<direct>>, field: HostConfig.PortBindings}
        is: ""
      - why: <<direct>> does not run.
        hint: Did another container have port 80 before it?
        inspect: {container: <<direct>>, field: State.Running}
        is: true
      - {why: <<direct>> must itself be an nginx., inspect: {container: <<direct>>, field: Config.Cmd}, contains: nginx}
      - why: node-2 gets no page from port 80 of node-1.
        steps:
          - {do: run, name: check-neighbour, container: {on: node-2}}
          - {do: expect, from: check-neighbour, fetches: 192.168.65.2, within: 3s}
  - name: Two servers, one port
    points: 1
    conditions:
      - why: This is not the container that still runs.
        hint: Try it. docker ps -a shows which one does not run.
        fact: survivor
        is: <<direct>>

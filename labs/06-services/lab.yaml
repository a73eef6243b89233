title: Services
aim: keep replicas behind one address, also in an update
vary:
  service: [shop, blog, wiki, news, forum, atlas]
  net: [harbor, garden, market, studio, campus]
  client: [otter, heron, badger, lynx, marten]
  replicas: 3-5
  port: 8100-8999
  drained: [node-2, node-3]
hints:
  - docker service ps <<service>> shows where the tasks run, and why one does not.
  - The service needs --network, --replicas and -p. Leave the choice of hosts to the swarm.
  - An update loses no request if other tasks run meanwhile. Replace one task at a time, which is the default.
cluster:
  networks:
    trial: {}
checks:
  - name: The replicas run
    points: 1
    conditions:
      - why: The service <<service>> does not have <<replicas>> running tasks.
        steps:
          - {do: expect, service: <<service>>, running: <<replicas>>, converged: true, within: 60s}
      - why: <<service>> must ask for <<replicas>> replicas.
        hint: A global service has one task on each host, however many hosts there are.
        inspect: {service: <<service>>, field: Spec.Mode.Replicated.Replicas}
        is: <<replicas>>
      - {why: The tasks of <<service>> are no nginx., inspect: {service: <<service>>, field: Spec.TaskTemplate.ContainerSpec.Image}, contains: nginx}
      # Before the update, which may leave a host without a task if it starts the new tasks first.
      - why: <<service>> must have tasks on all three hosts.
        hint: Tasks that are bound to some hosts have no place if these leave.
        steps:
          - {do: expect, service: <<service>>, on: [node-1, node-2, node-3]}
  - name: A container reaches the service
    points: 1
    after: [The replicas run]
    conditions:
      - why: No container <<client>> runs in <<net>>.
        hint: An overlay must be attachable for that.
        inspect: {container: <<client>>, field: NetworkSettings.Networks.<<net>>.IPAddress}
        is_not: ""
      - why: <<client>> gets no page from <<service>>.
        hint: A service has a virtual address only in the networks that it joins.
        steps:
          - {do: expect, from: <<client>>, fetches: <<service>>, within: 3s}
      - why: <<service>> must be in <<net>>.
        hint: <<client>> reaches it through another network.
        steps:
          - {do: run, name: check-asker, container: {on: node-1, network: <<net>>}}
          - {do: expect, from: check-asker, fetches: <<service>>, within: 3s}
  - name: Each host has the port
    points: 1
    after: [The replicas run]
    conditions:
      - why: Port <<port>> does not answer on each host.
        hint: It needs -p. With dnsrr, a service has no virtual address, so the routing mesh cannot lead to it.
        steps:
          - {do: run, name: check-visitor, container: {on: node-1}}
          - {do: expect, from: check-visitor, fetches: "192.168.65.3:<<port>>", within: 3s}
          - {do: expect, from: check-visitor, fetches: "192.168.65.4:<<port>>", within: 3s}
          - {do: run, name: check-neighbour, container: {on: node-2}}
          - {do: expect, from: check-neighbour, fetches: "192.168.65.2:<<port>>", within: 3s}
      - why: The page at port <<port>> is not that of <<service>>.
        hint: Something else publishes the port.
        inspect: {service: <<service>>, field: Endpoint.Ports}
        contains: '"PublishedPort": <<port>>'
  - name: An update loses nothing
    points: 1
    after: [The replicas run]
    needs: [A container reaches the service]
    conditions:
      - why: An update must not replace all tasks at once, as --update-parallelism 0 does.
        hint: By default, it then stops all tasks at the same time, and nobody answers.
        inspect: {service: <<service>>, field: Spec.UpdateConfig.Parallelism}
        is_not: 0
      - why: An update must replace fewer than all <<replicas>> tasks at a time.
        inspect: {service: <<service>>, field: Spec.UpdateConfig.Parallelism}
        below: <<replicas>>
      - why: An update must end within a minute, and <<client>> may lose at most two requests in it.
        hint: If an update stops all tasks at the same time, nobody answers.
        traffic:
          - {from: <<client>>, to: <<service>>, kind: fetch, every: 500ms, may_lose: 2}
        steps:
          - {do: update-service, service: <<service>>, force: true}
          - {do: expect, service: <<service>>, update: completed, converged: true, within: 60s}
  - name: A host can leave
    points: 1
    after: [The replicas run]
    conditions:
      - why: All tasks must run again within a minute after <<drained>> is drained.
        steps:
          - {do: update-node, node: <<drained>>, availability: drain}
          - {at: 2s, do: expect, service: <<service>>, running: <<replicas>>, converged: true, within: 60s}

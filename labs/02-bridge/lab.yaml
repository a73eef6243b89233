title: Bridge
aim: keep containers apart, and join them
vary:
  left, middle, right: [otter, heron, badger, lynx, marten, beaver, falcon]
  front, back: [harbor, garden, market, studio, campus, valley]
  one, two: 20-98
hints:
  - Draw two networks, and put the three containers in. Who must be in both?
  - A container can have several endpoints. Look at docker network --help.
  - Start <<middle>> in <<front>>, and then type docker network connect <<back>> <<middle>>.
cluster: {nodes: 1}
checks:
  - name: Two bridges
    points: 1
    conditions:
      - why: <<front>> is missing, or has another subnet.
        inspect: {network: <<front>>, field: IPAM.Config.0.Subnet}
        is: 10.<<one>>.0.0/24
      - why: <<back>> is missing, or has another subnet.
        inspect: {network: <<back>>, field: IPAM.Config.0.Subnet}
        is: 10.<<two>>.0.0/24
      - {why: <<front>> is no bridge., inspect: {network: <<front>>, field: Driver}, is: bridge}
      - {why: <<back>> is no bridge., inspect: {network: <<back>>, field: Driver}, is: bridge}
  - name: The middle reaches both
    points: 2
    conditions:
      - {why: No container <<left>> runs., inspect: {container: <<left>>, field: State.Running}, is: true}
      - {why: No container <<middle>> runs., inspect: {container: <<middle>>, field: State.Running}, is: true}
      - {why: No container <<right>> runs., inspect: {container: <<right>>, field: State.Running}, is: true}
      - why: &ports A container publishes a port, which the task forbids.
        hint: &ports-hint A published port is open to all machines. An endpoint of <<middle>> in each network is enough.
        inspect: {container: <<right>>, field: HostConfig.PortBindings}
        is: ""
      - {why: *ports, hint: *ports-hint, inspect: {container: <<middle>>, field: HostConfig.PortBindings}, is: ""}
      - {why: *ports, hint: *ports-hint, inspect: {container: <<left>>, field: HostConfig.PortBindings}, is: ""}
      - {why: &all-ports "A container publishes its ports with -P, which the task forbids.", inspect: {container: <<right>>, field: HostConfig.PublishAllPorts}, is: false}
      - {why: *all-ports, inspect: {container: <<middle>>, field: HostConfig.PublishAllPorts}, is: false}
      - {why: *all-ports, inspect: {container: <<left>>, field: HostConfig.PublishAllPorts}, is: false}
      - why: <<middle>> does not reach both others by name.
        hint: It needs an endpoint in the network of each. The default bridge knows no names.
        steps:
          - {do: expect, from: <<middle>>, resolves: <<left>>}
          - {do: expect, from: <<middle>>, resolves: <<right>>}
          - {do: expect, from: <<middle>>, to: <<left>>, reachable: true}
          - {do: expect, from: <<middle>>, to: <<right>>, reachable: true}
      # Each IPv4 address has a dot.
      - {why: <<middle>> is not in <<front>>., inspect: {container: <<middle>>, field: NetworkSettings.Networks.<<front>>.IPAddress}, contains: "."}
      - {why: <<middle>> is not in <<back>>., inspect: {container: <<middle>>, field: NetworkSettings.Networks.<<back>>.IPAddress}, contains: "."}
      - why: All three must keep running, but a sleep ends within ten minutes.
        hint: Use sleep infinity.
        steps:
          - {do: exec, container: <<left>>, command: &stays [sh, -c, '! ps | grep -E "^ *1 .*:[0-9]+ (sh -c )?sleep ([1-5]?[0-9]{1,2}s?|[0-9]m)$"']}
          - {do: exec, container: <<middle>>, command: *stays}
          - {do: exec, container: <<right>>, command: *stays}
  - name: The ends are apart
    points: 1
    after: [The middle reaches both]
    conditions:
      - {why: No container <<left>> runs., inspect: {container: <<left>>, field: State.Running}, is: true}
      - {why: No container <<right>> runs., inspect: {container: <<right>>, field: State.Running}, is: true}
      - why: <<left>> and <<right>> must not reach each other.
        hint: They must not share a network.
        steps:
          - {do: expect, from: <<left>>, to: <<right>>, reachable: false}
          - {do: expect, from: <<right>>, to: <<left>>, reachable: false}
      - why: <<left>> is not in <<front>>.
        inspect: {container: <<left>>, field: NetworkSettings.Networks.<<front>>.IPAddress}
        is_not: ""
      - why: <<right>> is not in <<back>>.
        inspect: {container: <<right>>, field: NetworkSettings.Networks.<<back>>.IPAddress}
        is_not: ""
  - name: Addresses may change
    points: 1
    after: [The middle reaches both]
    conditions:
      - {why: No container <<middle>> runs., inspect: {container: <<middle>>, field: State.Running}, is: true}
      - why: &hosts The containers must run without --add-host.
        hint: &hosts-hint Such fixed addresses are wrong when the containers start in another order.
        inspect: {container: <<middle>>, field: HostConfig.ExtraHosts}
        is: ""
      - {why: *hosts, hint: *hosts-hint, inspect: {container: <<left>>, field: HostConfig.ExtraHosts}, is: ""}
      - {why: *hosts, hint: *hosts-hint, inspect: {container: <<right>>, field: HostConfig.ExtraHosts}, is: ""}
      - why: <<middle>> must find both others by name after all have started again in another order.
        hint: A container with --rm is gone when it stops.
        steps:
          - {do: stop, container: <<left>>}
          - {do: stop, container: <<right>>}
          - {do: stop, container: <<middle>>}
          - {do: start, container: <<middle>>}
          - {do: start, container: <<right>>}
          - {do: start, container: <<left>>}
          - {do: expect, from: <<middle>>, resolves: <<left>>, addresses: [<<left>>], within: 2s}
          - {do: expect, from: <<middle>>, resolves: <<right>>, addresses: [<<right>>], within: 2s}

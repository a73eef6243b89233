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
      - why: <<right>> publishes a port, which the task forbids.
        hint: A published port is open to all machines. An endpoint of <<middle>> in <<back>> is enough.
        inspect: {container: <<right>>, field: HostConfig.PortBindings}
        is: ""
      - why: <<middle>> does not reach both others by name.
        hint: It needs an endpoint in the network of each. The default bridge knows no names.
        steps:
          - {do: expect, from: <<middle>>, resolves: <<left>>}
          - {do: expect, from: <<middle>>, resolves: <<right>>}
          - {do: expect, from: <<middle>>, to: <<left>>, reachable: true}
          - {do: expect, from: <<middle>>, to: <<right>>, reachable: true}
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
      - why: <<middle>> must run without --add-host.
        hint: Such fixed addresses are wrong when the containers start in another order.
        inspect: {container: <<middle>>, field: HostConfig.ExtraHosts}
        is: ""
      - why: <<middle>> must find <<left>> by name after both have started again in another order.
        hint: A container with --rm is gone when it stops.
        steps:
          - {do: stop, container: <<left>>}
          - {do: stop, container: <<middle>>}
          - {do: start, container: <<middle>>}
          - {do: start, container: <<left>>}
          - {do: expect, from: <<middle>>, resolves: <<left>>, addresses: [<<left>>], within: 2s}

title: Overlay
aim: one network over several hosts, in a tunnel
vary:
  near, far: [node-1, node-2, node-3]
  client, server: [otter, heron, badger, lynx, marten, beaver, falcon]
  net: [harbor, garden, market, studio, campus]
  vni: 5000-9999
  mtu: [1300, 1320, 1340, 1360, 1380, 1400]
hints:
  - The trace has the VNI and the port in its line "into the tunnel". For the MTU, try ping -s with 1202, 1222, 1242 ...
  - On the wire, a ping with -s N has N + 28 + 50 bytes. Find the largest N that gets an answer.
  - Create the network with -d overlay --attachable --opt com.docker.network.driver.mtu=M, where M is the MTU of the path.
cluster:
  networks:
    trial: {options: {com.docker.network.driver.overlay.vxlanid_list: "<<vni>>"}}
  containers:
    here: {on: <<near>>, network: trial}
    there: {on: <<far>>, network: trial}
  timeline:
    - {do: mtu, mtu: <<mtu>>, on: [<<far>>], for: 1h, id: hidden}
facts:
  vni: Which VNI do the packets of the network trial have?
  port: To which UDP port does the tunnel send them?
  mtu: How many bytes can a packet between <<near>> and <<far>> have, with all headers? It is a multiple of 20.
readable: [vni]
checks:
  - name: The tunnel
    points: 1
    conditions:
      - {why: This is not the VNI of trial., hint: Each student has another one., fact: vni, is: <<vni>>}
      - {why: This is not the port of VXLAN., fact: port, is: 4789}
  - name: One network on two hosts
    points: 3
    conditions:
      - why: <<net>> on <<near>> must be an overlay.
        hint: Two bridges with the same name would still be two networks.
        inspect: {network: <<net>>, on: <<near>>, field: Driver}
        is: overlay
      - why: <<net>> is not attachable, so only services can use it.
        inspect: {network: <<net>>, field: Attachable}
        is: true
      - {why: <<client>> does not run on <<near>>., inspect: {container: <<client>>, on: <<near>>, field: State.Running}, is: true}
      - {why: <<server>> does not run on <<far>>., inspect: {container: <<server>>, on: <<far>>, field: State.Running}, is: true}
      - why: &ports A container publishes a port, which the task forbids.
        hint: &ports-hint That is a detour over the LAN, and an overlay needs none.
        inspect: {container: <<server>>, field: HostConfig.PortBindings}
        is: ""
      - {why: *ports, hint: *ports-hint, inspect: {container: <<client>>, field: HostConfig.PortBindings}, is: ""}
      - {why: &all-ports "A container publishes its ports with -P, which the task forbids.", inspect: {container: <<server>>, field: HostConfig.PublishAllPorts}, is: false}
      - {why: *all-ports, inspect: {container: <<client>>, field: HostConfig.PublishAllPorts}, is: false}
      - {why: <<server>> is no nginx., inspect: {container: <<server>>, field: Config.Cmd}, contains: nginx}
      - why: <<client>> is not in <<net>>.
        inspect: {container: <<client>>, field: NetworkSettings.Networks.<<net>>.IPAddress}
        is_not: ""
      - why: <<server>> has no endpoint in <<net>>.
        inspect: {container: <<server>>, field: NetworkSettings.Networks.<<net>>.IPAddress}
        is_not: ""
      - why: <<client>> gets no page from <<server>>.
        hint: Both must be in <<net>>.
        steps:
          - {do: expect, from: <<client>>, fetches: <<server>>, within: 3s}
  - name: The MTU of the path
    points: 1
    conditions:
      - why: This is not the MTU of the path.
        hint: "Count the headers of the ping and of the tunnel, too."
        fact: mtu
        is: <<mtu>>
  - name: Large packets arrive
    points: 1
    after: [One network on two hosts]
    conditions:
      - {why: <<client>> does not run on <<near>>., inspect: {container: <<client>>, on: <<near>>, field: State.Running}, is: true}
      - {why: <<server>> does not run on <<far>>., inspect: {container: <<server>>, on: <<far>>, field: State.Running}, is: true}
      - why: A ping of 3000 bytes from <<client>> to <<server>> must get its answer.
        hint: The network must know the MTU of the path.
        steps:
          - {do: mtu, mtu: <<mtu>>, on: [<<far>>], for: 1m}
          - {do: exec, container: <<client>>, command: [ping, -c, "1", -W, "1", -s, "3000", <<server>>]}
      - why: Packets of any size must arrive in <<net>>, also between new containers.
        hint: The network's MTU is larger than that of the path. A smaller one in single containers does not help the others.
        steps:
          - {do: mtu, mtu: <<mtu>>, on: [<<far>>], for: 1m}
          - {do: run, name: check-near, container: {on: <<near>>, network: <<net>>}}
          - {do: run, name: check-far, container: {on: <<far>>, network: <<net>>}}
          - {do: expect, from: check-near, to: check-far, reachable: true, within: 3s}
          # For each MTU in `vary`, the ping that is one byte too large for the path.
          - {do: exec, container: check-near, command: [sh, -c, "for size in 1223 1243 1263 1283 1303 1323; do ping -c 1 -W 1 -s $size check-far || exit 1; done"]}

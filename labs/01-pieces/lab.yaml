title: Pieces
aim: see drivers, networks, endpoints and sandboxes
vary:
  net: [harbor, garden, market, studio, campus, valley]
  box, alone: [otter, heron, badger, lynx, marten, beaver, falcon]
  second, third: 20-98
  gateway, host: 10-250
  driver: [bridge, macvlan, overlay]
hints:
  - The facts are in the output of docker network ls and of docker network inspect <<net>>.
  - Subnet and gateway stand under IPAM, the addresses of endpoints under Containers. Each host has a network that gives no endpoint.
  - A container in the network none has a sandbox, but no interface besides lo. Use docker run with --network none.
cluster:
  nodes: 1
  networks:
    <<net>>: {driver: bridge, subnet: 10.<<second>>.<<third>>.0/24, gateway: 10.<<second>>.<<third>>.<<gateway>>}
    annex: {driver: <<driver>>, subnet: 10.99.0.0/24}
  containers:
    <<box>>: {on: node-1, network: <<net>>, address: 10.<<second>>.<<third>>.<<host>>}
facts:
  driver: Which driver does the network <<net>> have?
  scope: Which scope does it have?
  subnet: Which subnet does it have? Write it as in 192.168.1.0/24.
  gateway: Which address does its gateway have?
  address: Which address does <<box>> have? Write it without /24.
  annex: Which driver does the network annex have?
readable: [driver, scope, subnet, gateway, address, annex]
checks:
  - name: The driver
    points: 1
    conditions:
      - {why: This is not the driver of <<net>>., hint: Look at docker network ls., fact: driver, is: bridge}
      - {why: This is not the scope of <<net>>., hint: "Does one host know it, or the whole swarm?", fact: scope, is: local}
      - {why: This is not the driver of annex., hint: It differs from student to student., fact: annex, is: <<driver>>}
  - name: The network
    points: 1
    conditions:
      - why: This is the gateway of <<net>>, not its subnet.
        hint: Perhaps the two are swapped. The subnet is a range of addresses, and the gateway is one of them.
        fact: subnet
        is_not: 10.<<second>>.<<third>>.<<gateway>>
      - why: This is not the subnet of <<net>>.
        hint: Each student has another one.
        fact: subnet
        is: 10.<<second>>.<<third>>.0/24
      - why: This is not the gateway of <<net>>.
        hint: It need not end with 1.
        fact: gateway
        is: 10.<<second>>.<<third>>.<<gateway>>
  - name: The endpoint
    points: 1
    conditions:
      - {why: "This is not the address of <<box>>, without /24.", fact: address, is: 10.<<second>>.<<third>>.<<host>>}
  - name: A sandbox without a network
    points: 1
    conditions:
      - why: No container <<alone>> runs.
        hint: A container ends with its program, so give it one that stays.
        inspect: {container: <<alone>>, field: State.Running}
        is: true
      - why: <<alone>> must have no interface but lo.
        hint: A container that only lacks published ports can still reach others.
        steps:
          - {do: exec, container: <<alone>>, command: [sh, -c, '! ip addr | grep -E "scope global|^[0-9]+: eth"']}
      - why: <<alone>> must keep running, but its sleep ends within ten minutes.
        hint: Use sleep infinity.
        steps:
          - {do: exec, container: <<alone>>, command: [sh, -c, '! ps | grep -E "^ *1 .*:[0-9]+ (sh -c )?sleep ([1-5]?[0-9]{1,2}s?|[0-9]m)$"']}

title: Macvlan
aim: put containers on the LAN, in a VLAN
vary:
  vlan: 100-999
  octet: 100-200
  one, two: [otter, heron, badger, lynx, marten, beaver, falcon]
  net: [harbor, garden, market, studio, campus]
  host: [node-1, node-2, node-3]
hints:
  - Compare the addresses of your containers in shoal ps. Then compare your network with that of the printer on node-3.
  - A macvlan network is local. You create it on each host, and no host knows which addresses the other has given out.
  - Use -o parent=eth0.<<vlan>> on both hosts, with --ip-range 192.168.<<octet>>.32/27 on one and .64/27 on the other.
cluster:
  networks:
    office: {driver: macvlan, subnet: 192.168.<<octet>>.0/24, options: {parent: eth0.<<vlan>>}, on: [node-3]}
  containers:
    printer: {on: node-3, network: office, address: 192.168.<<octet>>.250}
facts:
  own_host: A macvlan container runs on <<host>>, with the parent eth0. Which host can it not reach? Write its address.
checks:
  - name: Both are in the VLAN
    points: 2
    conditions:
      - {why: node-1 has no network <<net>> with the driver macvlan., inspect: {network: <<net>>, on: node-1, field: Driver}, is: macvlan}
      - why: node-2 has no macvlan network <<net>>.
        hint: Each host needs its own.
        inspect: {network: <<net>>, on: node-2, field: Driver}
        is: macvlan
      - why: &subnet <<net>> does not have the subnet of the office on both hosts.
        inspect: {network: <<net>>, on: node-1, field: IPAM.Config.0.Subnet}
        is: 192.168.<<octet>>.0/24
      - {why: *subnet, inspect: {network: <<net>>, on: node-2, field: IPAM.Config.0.Subnet}, is: 192.168.<<octet>>.0/24}
      - {why: <<one>> does not run on node-1., inspect: {container: <<one>>, on: node-1, field: State.Running}, is: true}
      - {why: <<two>> does not run on node-2., inspect: {container: <<two>>, on: node-2, field: State.Running}, is: true}
      - why: &inside A container is not in <<net>>.
        inspect: &address-of-one {container: <<one>>, on: node-1, field: NetworkSettings.Networks.<<net>>.IPAddress}
        contains: 192.168.<<octet>>.
      - why: *inside
        inspect: &address-of-two {container: <<two>>, on: node-2, field: NetworkSettings.Networks.<<net>>.IPAddress}
        contains: 192.168.<<octet>>.
      - why: A container does not reach the printer.
        hint: Frames stay in their VLAN, even if the subnet is the same.
        steps:
          - {do: expect, from: <<one>>, to: 192.168.<<octet>>.250, reachable: true, within: 3s}
          - {do: expect, from: <<two>>, to: 192.168.<<octet>>.250, reachable: true, within: 3s}
  - name: No address is given twice
    points: 2
    after: [Both are in the VLAN]
    conditions:
      - why: The check cannot start one more container in <<net>> on each host.
        steps:
          - {do: run, name: check-next-1, container: {on: node-1, network: <<net>>}}
          - {do: run, name: check-next-2, container: {on: node-2, network: <<net>>}}
      - why: An address is in use twice.
        hint: Each host needs a range of its own.
        invariants: [given-once]
      - why: &whole <<net>> needs an --ip-range on each host, so that no later container gets an address twice.
        hint: &whole-hint Without one, a host gives out the whole subnet.
        inspect: {network: <<net>>, on: node-1, field: IPAM.Config.0.IPRange}
        is_not: ""
      - {why: *whole, hint: *whole-hint, inspect: {network: <<net>>, on: node-2, field: IPAM.Config.0.IPRange}, is_not: ""}
      - why: The two ranges overlap, so both hosts can give out the same address.
        inspect: {network: <<net>>, on: node-1, field: IPAM.Config.0.IPRange}
        apart_from: {network: <<net>>, on: node-2, field: IPAM.Config.0.IPRange}
      - why: &foreign A container has an address from the range of the other host, which can give it out again.
        inspect: *address-of-one
        apart_from: {network: <<net>>, on: node-2, field: IPAM.Config.0.IPRange}
      - {why: *foreign, inspect: *address-of-two, apart_from: {network: <<net>>, on: node-1, field: IPAM.Config.0.IPRange}}
  - name: The own host
    points: 1
    conditions:
      - only: node-1
        why: &own This is not the address of the host that it cannot reach.
        hint: &own-hint The frame leaves through the cable, and a switch sends nothing back the way it came.
        fact: own_host
        is: 192.168.65.2
      - {only: node-2, why: *own, hint: *own-hint, fact: own_host, is: 192.168.65.3}
      - {only: node-3, why: *own, hint: *own-hint, fact: own_host, is: 192.168.65.4}

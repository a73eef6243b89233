title: IPv6 and encryption
aim: read neighbour discovery and ESP from a capture
vary:
  site: 1000-9999
  high: 10-99
  low: 1000-9999
  pin, code: 100000-999999
  client, viewer: [otter, heron, badger, lynx, marten, beaver, falcon]
  server: [shop, blog, wiki, news, forum, atlas]
  net, annex: [harbor, garden, market, studio, campus]
hints:
  - Capture field as the text captures trial. For the code, open vault.pcapng with the keys, and use the filter 'esp && http'.
  - A neighbor solicitation names the wanted address, and goes to the group. docker network inspect field shows its subnet. Its fourth group is hexadecimal.
  - Give collector its address with --ip6, and connect it to <<annex>>, whose subnet is fd00:<<site>>:1:a::/64. Move each container with docker network connect and disconnect, on its own host.
cluster:
  nodes: 2
  networks:
    field: {driver: bridge, enable_ipv4: false, subnet6: "fd00:<<site>>:1:9::/64", on: [node-1]}
    plain: {}
    vault: {options: {encrypted: ""}}
  # The answers are in files, and the servers keep no access log: only a capture shows them.
  containers:
    <<server>>: {on: node-2, image: nginx, network: plain, command: &quiet [sh, -c, 'exec nginx -g "daemon off;" >/dev/null']}
    safe: {on: node-2, image: nginx, network: vault, command: *quiet}
    sensor:
      on: node-1
      network: field
      command: [sh, -c, 'while true; do grep -q station /etc/hosts || cat /etc/station >>/etc/hosts; timeout 3 wget -qO /dev/null http://station/; sleep 1; done 2>/dev/null']
    <<client>>:
      on: node-1
      network: plain
      command: [sh, -c, 'while true; do test -f /etc/request && timeout 3 nc <<server>> 80 </etc/request >/dev/null; sleep 2; done']
    teller:
      on: node-1
      network: vault
      command: [sh, -c, 'while true; do test -f /etc/request && timeout 3 nc safe 80 </etc/request >/dev/null; ping -c 1 -s 100 safe >/dev/null; sleep 2; done']
  timeline:
    - {do: exec, container: sensor, command: [sh, -c, "echo fd00:<<site>>:1:9::c0<<high>>:<<low>> station >/etc/station"]}
    - {do: exec, container: <<client>>, command: [sh, -c, "echo 'GET /?pin=<<pin>> HTTP/1.0\r\n\r' >/etc/request"]}
    - {do: exec, container: teller, command: [sh, -c, "echo 'GET /?code=<<code>> HTTP/1.0\r\n\r' >/etc/request"]}
facts:
  wanted: Which IPv6 address does sensor look for?
  group: To which IPv6 address does it send that question?
  pin: Which PIN does <<client>> send in plain?
  code: Which code does teller send in vault?
  overhead: By how many bytes is the outer IP packet of a ping in vault longer than the inner one?
checks:
  - name: Neighbour discovery
    points: 1
    conditions:
      - why: sensor does not look for this address.
        hint: The wanted one is in the neighbor solicitation, not in the IPv6 header.
        fact: wanted
        is: fd00:<<site>>:1:9::c0<<high>>:<<low>>
      - why: The question does not go to this address.
        hint: Its group keeps the last 24 bits of the wanted one.
        fact: group
        is: ff02::1:ff<<high>>:<<low>>
  - name: The sensor finds its collector
    points: 1
    after: [Neighbour discovery]
    conditions:
      - {why: collector does not run on node-1., inspect: {container: collector, on: node-1, field: State.Running}, is: true}
      - {why: collector is no nginx., inspect: {container: collector, on: node-1, field: Config.Cmd}, contains: nginx}
      - why: Docker has not given collector the wanted address in field.
        hint: Docker chooses one unless you name it with --ip6.
        inspect: {container: collector, field: NetworkSettings.Networks.field.GlobalIPv6Address}
        is: fd00:<<site>>:1:9::c0<<high>>:<<low>>
      - why: sensor gets no page from collector.
        steps:
          - {do: expect, from: sensor, fetches: "http://[fd00:<<site>>:1:9::c0<<high>>:<<low>>]/", within: 5s}
  - name: A second subnet
    points: 1
    conditions:
      - {why: node-1 has no bridge network <<annex>>., inspect: {network: <<annex>>, on: node-1, field: Driver}, is: bridge}
      - why: <<annex>> has IPv4, too.
        hint: "--ipv6 adds IPv6, and takes nothing away."
        inspect: {network: <<annex>>, on: node-1, field: EnableIPv4}
        is: false
      - why: This is not the /64 right after that of field.
        hint: The groups are hexadecimal.
        inspect: {network: <<annex>>, on: node-1, field: IPAM.Config.0.Subnet}
        is: fd00:<<site>>:1:a::/64
      - why: <<viewer>> does not run in <<annex>>.
        inspect: {container: <<viewer>>, on: node-1, field: NetworkSettings.Networks.<<annex>>.GlobalIPv6Address}
        is_not: ""
      - why: <<viewer>> is in field, too.
        hint: Connect collector to both networks instead.
        inspect: {container: <<viewer>>, field: NetworkSettings.Networks.field.GlobalIPv6Address}
        is: ""
      - why: <<viewer>> gets no page from collector.
        hint: A name resolves only in a network that both are in.
        steps:
          - {do: expect, from: <<viewer>>, fetches: collector, within: 5s}
      - why: <<viewer>> must get the page in <<annex>>, but collector is not there.
        inspect: {container: collector, on: node-1, field: NetworkSettings.Networks.<<annex>>.GlobalIPv6Address}
        is_not: ""
  - name: Inside the tunnels
    points: 2
    conditions:
      - {why: This is not the PIN., hint: Look for the line with GET in the capture of plain., fact: pin, is: <<pin>>}
      - {why: This is not the code., hint: "Open the capture of vault with its keys, and look for GET.", fact: code, is: <<code>>}
      - why: This is not the overhead.
        hint: ESP adds to the 50 bytes of VXLAN. Subtract the two values of ip.len.
        fact: overhead
        is: 76
  - name: The PIN is encrypted
    points: 2
    conditions:
      - {why: The swarm has no overlay <<net>>., inspect: {network: <<net>>, on: node-1, field: Driver}, is: overlay}
      - why: <<net>> is not encrypted.
        hint: That is an option of the network, and cannot be added later.
        inspect: {network: <<net>>, on: node-1, field: Options}
        contains: '"encrypted"'
      - why: <<client>> does not run in <<net>> on node-1.
        inspect: {container: <<client>>, on: node-1, field: NetworkSettings.Networks.<<net>>.IPAddress}
        is_not: ""
      - why: <<server>> does not run in <<net>> on node-2.
        hint: docker network connect works only on the container's host.
        inspect: {container: <<server>>, on: node-2, field: NetworkSettings.Networks.<<net>>.IPAddress}
        is_not: ""
      - why: &still A container is still in plain.
        hint: &still-hint As long as it is, it can send or accept a PIN in the clear.
        inspect: {container: <<client>>, field: NetworkSettings.Networks.plain.IPAddress}
        is: ""
      - why: *still
        hint: *still-hint
        inspect: {container: <<server>>, field: NetworkSettings.Networks.plain.IPAddress}
        is: ""
      - why: <<client>> must be moved, and not replaced, so that it still sends its PIN.
        steps:
          - {do: exec, container: <<client>>, command: [ls, /etc/request]}
      - why: <<server>> must be moved, and not replaced, so that it still keeps no log of the PINs.
        inspect: {container: <<server>>, field: Config.Cmd}
        contains: /dev/null
      - why: <<client>> gets no page from <<server>>.
        steps:
          - {do: expect, from: <<client>>, fetches: <<server>>, within: 5s}
      - why: <<client>> must reach <<server>> only through ESP, so not while a firewall drops ESP.
        hint: Do they share another network, without encryption?
        steps:
          - {do: partition, protocols: [esp], for: 1m}
          - {do: expect, from: <<client>>, to: <<server>>, reachable: false}

title: Routing
aim: join three subnets through a container
vary:
  site: 100-199
  third: [18, 21, 26, 40]
  hop: 200-254
  office, store, rack: [harbor, garden, market, studio, campus]
  one, two: [otter, heron, badger, lynx, marten, beaver, falcon]
  server: [shop, blog, wiki, news, forum, atlas]
hints:
  - Ask both ends with ip route get ADDRESS. A ping needs a route there, and its reply needs one back.
  - Each container's next hop is the router's address in its own subnet. For the summary, write the third numbers of the subnets in binary, and count the bits that all share.
  - "Start <<one>> with --cap-add NET_ADMIN and sh -c 'ip route add 10.<<site>>.0.0/16 via 10.<<site>>.16.<<hop>> && exec sleep infinity'. Give <<server>> its route from a container with --network container:<<server>>."
cluster:
  nodes: 1
  networks:
    <<office>>: {driver: bridge, subnet: 10.<<site>>.16.0/24}
    <<store>>: {driver: bridge, subnet: 10.<<site>>.17.0/24}
    <<rack>>: {driver: bridge, subnet: 10.<<site>>.<<third>>.0/24}
  containers:
    <<server>>: {on: node-1, image: nginx, network: <<rack>>, address: 10.<<site>>.<<third>>.10}
  timeline:
    - {do: exec, container: <<server>>, command: [touch, /tmp/orders]}
facts:
  summary: Which is the longest prefix that covers all three subnets? Write it like 10.9.0.0/22.
  ttl: <<one>> pings <<two>>. With which TTL does the reply arrive?
checks:
  - name: The router
    points: 1
    conditions:
      - {why: No container with the name router runs., inspect: {container: router, field: State.Running}, is: true}
      - why: &legs Docker must give router an address in each of the three networks that ends in .<<hop>>.
        inspect: {container: router, field: NetworkSettings.Networks.<<office>>.IPAddress}
        is: 10.<<site>>.16.<<hop>>
      - {why: *legs, inspect: {container: router, field: NetworkSettings.Networks.<<store>>.IPAddress}, is: 10.<<site>>.17.<<hop>>}
      - {why: *legs, inspect: {container: router, field: NetworkSettings.Networks.<<rack>>.IPAddress}, is: 10.<<site>>.<<third>>.<<hop>>}
      - why: net.ipv4.ip_forward must be 1 in router.
        hint: Turn on forwarding with --sysctl.
        steps:
          - {do: exec, container: router, command: [sysctl, -n, net.ipv4.ip_forward], prints_exactly: "1"}
  - name: All three reach each other
    points: 3
    after: [The router]
    conditions:
      - why: <<one>> does not run.
        hint: If its command begins with ip route add, docker logs <<one>> may say why.
        inspect: {container: <<one>>, field: State.Running}
        is: true
      - why: <<two>> does not run.
        hint: If its command begins with ip route add, docker logs <<two>> may say why.
        inspect: {container: <<two>>, field: State.Running}
        is: true
      - why: Docker has not given <<one>> the address of the table in <<office>>.
        inspect: {container: <<one>>, field: NetworkSettings.Networks.<<office>>.IPAddress}
        is: 10.<<site>>.16.10
      - why: Docker has not given <<two>> the address of the table in <<store>>.
        inspect: {container: <<two>>, field: NetworkSettings.Networks.<<store>>.IPAddress}
        is: 10.<<site>>.17.10
      - {why: <<one>> must be in <<office>> only., inspect: {container: <<one>>, field: NetworkSettings.Networks, keys: true}, is: <<office>>}
      - {why: <<two>> must be in <<store>> only., inspect: {container: <<two>>, field: NetworkSettings.Networks, keys: true}, is: <<store>>}
      - why: <<server>> must keep running, with its file /tmp/orders.
        hint: If it is replaced, its orders are lost. Another container can change its routes.
        steps:
          - {do: exec, container: <<server>>, command: [cat, /tmp/orders]}
      - why: &replaced <<server>> has further capabilities, so it is not the container that the lab has started.
        inspect: {container: <<server>>, field: HostConfig.CapAdd}
        is: ""
      - {why: *replaced, inspect: {container: <<server>>, field: HostConfig.Privileged}, is: false}
      - why: <<one>> does not send its packets for both other subnets to 10.<<site>>.16.<<hop>>.
        hint: The next hop is the router's address in the container's own subnet. To add a route needs NET_ADMIN.
        steps: &routes-of-one
          - {do: exec, container: <<one>>, command: [ip, route, get, 10.<<site>>.17.10], prints: "via 10.<<site>>.16.<<hop>> ", within: 3s}
          - {do: exec, container: <<one>>, command: [ip, route, get, 10.<<site>>.<<third>>.10], prints: "via 10.<<site>>.16.<<hop>> ", within: 3s}
      - why: <<two>> does not send its packets for both other subnets to 10.<<site>>.17.<<hop>>.
        hint: The next hop is the router's address in the container's own subnet. To add a route needs NET_ADMIN.
        steps: &routes-of-two
          - {do: exec, container: <<two>>, command: [ip, route, get, 10.<<site>>.16.10], prints: "via 10.<<site>>.17.<<hop>> ", within: 3s}
          - {do: exec, container: <<two>>, command: [ip, route, get, 10.<<site>>.<<third>>.10], prints: "via 10.<<site>>.17.<<hop>> ", within: 3s}
      - why: Some replies of <<server>> do not go to the router at 10.<<site>>.<<third>>.<<hop>>.
        hint: It needs a route back to both other subnets.
        steps:
          - {do: exec, container: <<server>>, command: [ip, route, get, 10.<<site>>.16.10], prints: "via 10.<<site>>.<<third>>.<<hop>> "}
          - {do: exec, container: <<server>>, command: [ip, route, get, 10.<<site>>.17.10], prints: "via 10.<<site>>.<<third>>.<<hop>> "}
      - why: All three must reach each other, and both alpines must get the page of <<server>>.
        hint: Follow a packet with shoal trace.
        steps:
          - {do: expect, from: <<one>>, to: 10.<<site>>.17.10, reachable: true, within: 5s}
          - {do: expect, from: <<two>>, to: 10.<<site>>.16.10, reachable: true, within: 5s}
          - {do: expect, from: <<server>>, to: 10.<<site>>.16.10, reachable: true, within: 5s}
          - {do: expect, from: <<server>>, to: 10.<<site>>.17.10, reachable: true, within: 5s}
          - {do: expect, from: <<one>>, fetches: 10.<<site>>.<<third>>.10, within: 5s}
          - {do: expect, from: <<two>>, fetches: 10.<<site>>.<<third>>.10, within: 5s}
  - name: The rest goes to the host
    points: 1
    after: [All three reach each other]
    conditions:
      # No list of addresses finds every route that is too wide. So each line of the table must lead to the host, lie
      # inside 10.0.0.0/8, or be a spare default route. One address then shows which default route counts.
      - why: <<one>> and <<two>> must send packets for all addresses outside 10.0.0.0/8 to the host.
        hint: Keep the default route, and add a longer prefix beside it, which lies inside 10.0.0.0/8.
        steps: &outside
          - {do: exec, container: <<one>>, command: [ip, route, get, 198.51.100.1], prints: "via 10.<<site>>.16.1 "}
          - {do: exec, container: <<one>>, command: [sh, -c, '! ip route | grep -v "via 10.<<site>>.16.1 " | grep -vE "$0"', &inside '^10[.][0-9.]+(/([89]|[1-3][0-9]))? |^default .* metric [1-9]']}
          - {do: exec, container: <<two>>, command: [ip, route, get, 198.51.100.1], prints: "via 10.<<site>>.17.1 "}
          - {do: exec, container: <<two>>, command: [sh, -c, '! ip route | grep -v "via 10.<<site>>.17.1 " | grep -vE "$0"', *inside]}
      - why: <<server>> must send packets for all addresses outside 10.0.0.0/8 to the host.
        hint: Its way back is wider than 10.0.0.0/8.
        steps:
          - {do: exec, container: <<server>>, command: [ip, route, get, 198.51.100.1], prints: "via 10.<<site>>.<<third>>.1 "}
          - {do: exec, container: <<server>>, command: [sh, -c, '! ip route | grep -v "via 10.<<site>>.<<third>>.1 " | grep -vE "$0"', *inside]}
      - why: router must send packets for all addresses outside 10.0.0.0/8 to the host, too.
        steps:
          - {do: exec, container: router, command: [sh, -c, 'ip route get 198.51.100.1 | grep -E "via [0-9.]+[.]1 "']}
          - {do: exec, container: router, command: [sh, -c, '! ip route | grep -vE "via [0-9.]+[.]1 " | grep -vE "$0"', *inside]}
      - why: The check cannot kill and start <<one>> and <<two>>.
        hint: &gone A container with --rm is gone when it ends.
        steps: &restart
          - {do: kill, container: <<one>>}
          - {do: start, container: <<one>>}
          - {do: kill, container: <<two>>}
          - {do: start, container: <<two>>}
          - {do: exec, container: <<two>>, command: [sleep, "1"]}
      - why: After a restart, packets for addresses outside 10.0.0.0/8 must still go to the host.
        steps: *outside
  - name: The routes outlive a restart
    points: 1
    after: [All three reach each other]
    conditions:
      - why: The check cannot kill and start <<one>> and <<two>>.
        hint: *gone
        steps: *restart
      - why: After a restart, <<one>> must have its routes through the router.
        hint: A container must add them in its own command.
        steps: *routes-of-one
      - why: After a restart, <<two>> must have its routes through the router.
        hint: A container must add them in its own command.
        steps: *routes-of-two
  - name: Prefix and TTL
    points: 1
    conditions:
      - only: 18
        why: &summary This is not the longest prefix that covers all three.
        hint: &summary-hint Count the bits that their addresses share, and set the rest to 0.
        fact: summary
        is: 10.<<site>>.16.0/22
      - {only: 21, why: *summary, hint: *summary-hint, fact: summary, is: 10.<<site>>.16.0/21}
      - {only: 26, why: *summary, hint: *summary-hint, fact: summary, is: 10.<<site>>.16.0/20}
      - {only: 40, why: *summary, hint: *summary-hint, fact: summary, is: 10.<<site>>.0.0/18}
      - {why: This is not the TTL of the reply., hint: "It begins with 64, and each router subtracts 1.", fact: ttl, is: 63}

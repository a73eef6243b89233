a router that does not forward:
  replace: [[ip_forward=1, ip_forward=0]]
  loses: [The router]
  says: Turn on forwarding
any address for the router:
  replace: [[connect --ip 10.<<site>>.17.<<hop>>, connect]]
  loses: [The router]
  says: in each of the three networks
no capability:
  replace: [[16.10 --cap-add NET_ADMIN, "16.10"]]
  loses: [All three reach each other]
  says: may say why
the host as the next hop:
  replace: [[via 10.<<site>>.17.<<hop>>, via 10.<<site>>.17.1]]
  loses: [All three reach each other]
  says: does not send its packets for both
a route back to one subnet only:
  replace: [[16.0/23, 16.0/24]]
  loses: [All three reach each other]
  says: needs a route back
a shortcut past the router:
  replace: [[docker run --rm, "docker network connect <<office>> <<server>>; docker run --rm"]]
  loses: [All three reach each other]
  says: do not go to the router
a new server with the capability:
  replace:
    - - docker run --rm --network container:<<server>> --cap-add NET_ADMIN alpine
      - docker rm -f <<server>>; docker run -d --name <<server>> --network <<rack>> --ip 10.<<site>>.<<third>>.10 --cap-add NET_ADMIN nginx; docker exec <<server>>
  loses: [All three reach each other]
  says: its orders are lost
the router as the default route:
  replace: [[add 10.<<site>>.0.0/16, replace default]]
  loses: [The rest goes to the host]
  says: add a longer prefix
a route by docker exec:
  replace:
    - - sh -c 'ip route add 10.<<site>>.0.0/16 via 10.<<site>>.17.<<hop>> && exec sleep infinity'
      - sleep infinity; docker exec <<two>> ip route add 10.<<site>>.0.0/16 via 10.<<site>>.17.<<hop>>
  loses: [The routes outlive a restart]
  says: in its own command
a prefix that is too short:
  replace: [["summary: 10.", "summary: 10.0.0.0/8 # "]]
  loses: [Prefix and TTL]
  says: Count the bits
the TTL of a neighbour:
  replace: [["ttl: 63", "ttl: 64"]]
  loses: [Prefix and TTL]
  says: each router subtracts 1
half of the internet:
  replace: [[add 10.<<site>>.0.0/16, add 0.0.0.0/1]]
  loses: [The rest goes to the host]
  says: which lies inside
one bit too short:
  replace: [[add 10.<<site>>.16.0/23, add 10.0.0.0/7]]
  loses: [The rest goes to the host]
  says: Its way back is wider
one more route:
  replace: [["via 10.<<site>>.17.<<hop>> &&", "via 10.<<site>>.17.<<hop>> && ip route add 100.64.7.7 via 10.<<site>>.17.<<hop>> &&"]]
  loses: [The rest goes to the host]
  says: "100.64.7.7"
a router without a way out:
  replace: [[docker run --rm, "docker exec --privileged router ip route del default; docker run --rm"]]
  loses: [The rest goes to the host]
  says: "to the host, too"
a wide route that returns with a restart:
  replace:
    - - "add 10.<<site>>.0.0/16 via 10.<<site>>.16.<<hop>> &&"
      - "add 10.<<site>>.0.0/16 via 10.<<site>>.16.<<hop>> && ip route replace default via 10.<<site>>.16.<<hop>> &&"
    - - docker run --rm
      - "docker exec <<one>> ip route replace default via 10.<<site>>.16.1; docker run --rm"
  loses: [The rest goes to the host]
  says: "After a restart, packets"
a second network:
  replace: [[docker run --rm, "docker network create --internal side; docker network connect side <<one>>; docker run --rm"]]
  loses: [All three reach each other]
  says: "only."
a new server with a new file:
  replace:
    - - "docker run --rm --network container:<<server>> --cap-add NET_ADMIN alpine"
      - "docker rm -f <<server>>; docker run -d --name <<server>> --network <<rack>> --ip 10.<<site>>.<<third>>.10 --cap-add NET_ADMIN nginx; docker exec <<server>> touch /tmp/orders; docker exec <<server>>"
  loses: [All three reach each other]
  says: further capabilities

facts of a neighbour:
  replace: [[10.<<second>>., 10.<<third>>.]]
  loses: [The network, The endpoint]
  says: Each student has another one
subnet and gateway swapped:
  replace: [["subnet:", "other:"], ["gateway:", "subnet:"], ["other:", "gateway:"]]
  loses: [The network]
  says: are swapped
a bridge without ports:
  replace: [[--network none, ""]]
  loses: [A sandbox without a network]
  says: can still reach others
no program that stays:
  replace: [[sleep infinity, ""]]
  loses: [A sandbox without a network]
  says: ends with its program
another driver:
  replace: [["driver: ", "driver: no "]]
  loses: [The driver]
  says: not the driver
an interface without an address:
  replace: [["--network none alpine sleep infinity", "--cap-add NET_ADMIN alpine sh -c 'ip addr del 172.17.0.2/16 dev eth0; sleep infinity'"]]
  loses: [A sandbox without a network]
  says: no interface but lo
a program that ends after a minute:
  replace: [[sleep infinity, sleep 60]]
  loses: [A sandbox without a network]
  says: within ten minutes

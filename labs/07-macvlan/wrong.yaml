one range on both hosts:
  replace: [[.64/27, .32/27]]
  loses: [No address is given twice]
  says: a range of its own
the wrong VLAN:
  replace: [[eth0.<<vlan>>, eth0.7]]
  loses: [Both are in the VLAN]
  says: Frames stay in their VLAN
the network on one host only:
  replace: [[$create --ip-range 192.168.<<octet>>.64/27 <<net>>, ""]]
  loses: [Both are in the VLAN]
  says: Each host needs its own
the host is near:
  replace: [["own_host: 192.168.65.", "own_host: 192.168.65.1"]]
  loses: [The own host]
  says: sends nothing back
a range on one host only:
  replace: [[--ip-range 192.168.<<octet>>.32/27, ""]]
  loses: [No address is given twice]
  says: gives out the whole subnet
one range inside the other:
  replace: [[.64/27, .48/28]]
  loses: [No address is given twice]
  says: ranges overlap
a subnet that is too large:
  replace: [["--subnet 192.168.<<octet>>.0/24", "--subnet 192.168.0.0/16"]]
  loses: [Both are in the VLAN]
  says: subnet of the office
an address from the other range:
  replace: [["--name <<one>>", "--name <<one>> --ip 192.168.<<octet>>.80"]]
  loses: [No address is given twice]
  says: range of the other host
the container in a network of its own:
  replace:
    - - "$create --ip-range 192.168.<<octet>>.64/27 <<net>>"
      - "$create --ip-range 192.168.<<octet>>.64/27 side; docker network create -d macvlan --subnet 10.7.0.0/24 --ip-range 10.7.0.64/27 -o parent=eth0.7 <<net>>"
    - - <<two>> --network <<net>>
      - <<two>> --network side
  loses: [Both are in the VLAN]
  says: on both hosts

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

the alias in the wrong network:
  replace: [[<<net>> --network-alias, trial --network-alias]]
  loses: [One name for two servers]
  says: only in the network for which it is given
the alias for one server:
  replace: [[<<two>> --network <<net>> --network-alias <<alias>>, <<two>> --network <<net>>]]
  loses: [One name for two servers]
  says: Each of them needs the alias
add-host:
  replace: [[--name <<client>>, "--name <<client>> --add-host <<alias>>:10.<<octet>>.0.2"]]
  loses: [The client outlives a server]
  says: never asks the name server
an address that was asked for once:
  replace: [[/page <<alias>>, /page 10.<<octet>>.0.2]]
  loses: [The client outlives a server]
  says: ask for the name each time
a page of its own:
  replace: [[wget -qO /page <<alias>>, echo Server > /page]]
  loses: [The client outlives a server]
  says: while both servers are down
another name server:
  replace: [["127.0.0.11", "8.8.8.8"]]
  loses: [The name server]
  says: not the name server
the client in another network:
  replace:
    - - docker run -d --name <<client>> --network <<net>>
      - "for n in <<one>> <<two>>; do docker network connect --alias <<alias>> trial $n; done; docker run -d --name <<client>> --network trial"
  loses: [One name for two servers]
  says: in no other network
a page every two seconds:
  replace: [[sleep 1, sleep 2]]
  loses: [The client outlives a server]
  says: every second
both addresses by heart:
  replace: [[wget -qO /page <<alias>>, "timeout 0.3 wget -qO /page 10.<<octet>>.0.2 || timeout 0.3 wget -qO /page 10.<<octet>>.0.3"]]
  loses: [The client outlives a server]
  says: by heart
both names by heart:
  replace: [[wget -qO /page <<alias>>, "wget -qO /page <<one>> || wget -qO /page <<two>>"]]
  loses: [The client outlives a server]
  says: from a new server

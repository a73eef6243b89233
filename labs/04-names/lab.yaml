title: Names
aim: put two servers behind one name
vary:
  one, two, client: [otter, heron, badger, lynx, marten, beaver, falcon]
  alias: [shop, blog, wiki, news, forum, atlas]
  net: [harbor, garden, market, studio, campus]
  octet: 20-98
  host: 100-250
hints:
  - Ask as the client does, with docker exec <<client>> nslookup <<alias>>. You need two addresses.
  - An alias belongs to an endpoint. Only containers in that same network can ask for it.
  - Give both servers --network <<net>> --network-alias <<alias>>, and let the loop use the name, so that it asks each time.
cluster:
  nodes: 1
  networks:
    <<net>>: {driver: bridge, subnet: 10.<<octet>>.0.0/24}
    trial: {driver: bridge}
  containers:
    archive: {on: node-1, network: <<net>>, address: 10.<<octet>>.0.<<host>>}
facts:
  name_server: Which address does the name server of a container in <<net>> have?
  archive: Which address does it give for the name archive?
readable: [archive]
checks:
  - name: The name server
    points: 1
    conditions:
      - {why: This is not the name server., hint: Look at /etc/resolv.conf in a container., fact: name_server, is: 127.0.0.11}
      - why: This is not the address of archive.
        hint: Ask with nslookup in a container in <<net>>.
        fact: archive
        is: 10.<<octet>>.0.<<host>>
  - name: One name for two servers
    points: 2
    conditions:
      - {why: No container <<one>> runs., inspect: {container: <<one>>, field: State.Running}, is: true}
      - {why: No container <<two>> runs., inspect: {container: <<two>>, field: State.Running}, is: true}
      - why: The name <<alias>> must resolve in <<net>>.
        hint: An alias works only in the network for which it is given.
        steps:
          - {do: run, name: check-asker, container: {on: node-1, network: <<net>>}}
          - {do: expect, from: check-asker, resolves: <<alias>>}
      - why: <<alias>> must stand for the addresses of both servers, and for no other.
        hint: Each of them needs the alias, and no other network.
        steps:
          - {do: expect, from: check-asker, resolves: <<alias>>, addresses: [<<one>>, <<two>>]}
      - {why: &servers Both servers must be in <<net>> and in no other network., inspect: {container: <<one>>, field: NetworkSettings.Networks, keys: true}, is: <<net>>}
      - {why: *servers, inspect: {container: <<two>>, field: NetworkSettings.Networks, keys: true}, is: <<net>>}
  - name: The client outlives a server
    points: 2
    after: [One name for two servers]
    conditions:
      - why: <<client>> does not write the page to /page again and again.
        steps:
          - &forget {do: exec, container: <<client>>, command: [rm, -f, /page]}
          - &fetched {do: exec, container: <<client>>, command: [grep, Server, /page], within: 8s}
      - why: <<client>> must be in <<net>> and in no other network.
        inspect: {container: <<client>>, field: NetworkSettings.Networks, keys: true}
        is: <<net>>
      - why: <<client>> must get the page every second.
        steps:
          - {do: exec, container: <<client>>, command: [sh, -c, "for n in 1 2 3 4 5; do rm -f /page; sleep 1.5; ls /page || exit 1; done"]}
      - why: <<client>> must go on getting the page while either server is killed and started again.
        hint: It must ask for the name each time, and keep no address. With --add-host, it never asks the name server. A server with --rm cannot start again.
        steps:
          - {do: kill, container: <<one>>, for: 1m}
          - *forget
          - *fetched
          - {do: start, container: <<one>>}
          - {do: kill, container: <<two>>, for: 1m}
          - *forget
          - *fetched
      - why: <<client>> must keep running, and write no page while both servers are down.
        hint: It must get the page from them.
        steps:
          - {do: kill, container: <<one>>, for: 1m}
          - {do: kill, container: <<two>>, for: 1m}
          - {do: exec, container: <<client>>, command: [sh, -c, "rm -f /page; sleep 8; grep Server /page && exit 1; true"]}
      - why: <<client>> must also get the page from a new server with the name <<alias>>, while both others are down.
        hint: It knows the names or addresses of the two servers by heart.
        steps:
          - {do: kill, container: <<one>>, for: 1m}
          - {do: kill, container: <<two>>, for: 1m}
          - {do: run, name: check-server, container: {on: node-1, image: nginx, network: <<net>>, aliases: [<<alias>>], address: 10.<<octet>>.0.253}}
          - *forget
          - *fetched
          - {do: remove, container: check-server}

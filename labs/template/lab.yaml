# The page "The format of a lab" in Shoal's manual describes all keys.
title: A web server
aim: reach a container by its name
vary:                               # each student gets other values
  server: [shop, blog, wiki]
  octet: 10-200
hints:
  - Which networks does the visitor have? Look with docker inspect visitor.
  - Containers know each other's names only if they share a network.
  - Start <<server>> with --network office.
cluster:                            # what is there at first, as in a scenario file
  nodes: 1
  networks:
    office: {driver: bridge, subnet: 10.<<octet>>.0.0/24}
  containers: {visitor: {on: node-1, network: office}}
facts:                              # the questions of answers.yaml
  subnet: Which subnet does the network office have?
readable: [subnet]                  # the answers that docker ps, inspect or logs may show
checks:
  - name: The server runs
    points: 1
    conditions:
      - why: No container <<server>> runs.
        inspect: {container: <<server>>, field: State.Running}
        is: true
  - name: The visitor gets the page
    points: 2
    needs: [The server runs]
    conditions:
      - why: The visitor gets no page from <<server>>.
        hint: Both must be in the same network.
        steps:
          - {do: expect, from: visitor, fetches: <<server>>, within: 3s}
  - name: The subnet
    points: 1
    conditions:
      - {why: This is not the subnet of office., fact: subnet, is: 10.<<octet>>.0.0/24}

all in one network:
  replace: [[--network <<back>>, --network <<front>>]]
  loses: [The ends are apart]
  says: must not share a network
the default bridge:
  replace: [[--network <<front>>, ""]]
  loses: [The middle reaches both]
  says: knows no names
a published port:
  replace: [[--name <<right>>, "--name <<right>> -p 8080:80"], [docker network connect <<back>> <<middle>>, ""]]
  loses: [The middle reaches both]
  says: publishes a port
fixed addresses:
  replace: [[--name <<middle>>, "--name <<middle>> --add-host <<left>>:10.<<one>>.0.2"]]
  loses: [Addresses may change]
  says: fixed addresses
no subnet:
  replace: [["--subnet 10.<<one>>.0.0/24", ""]]
  loses: [Two bridges]
  says: another subnet
a port at the other end:
  replace: [["--name <<left>>", "--name <<left>> -p 8080:80"]]
  loses: [The middle reaches both]
  says: open to all machines
a port in the middle:
  replace: [["--name <<middle>>", "--name <<middle>> -p 8080:80"]]
  loses: [The middle reaches both]
  says: which the task forbids
all ports:
  replace: [["--name <<right>>", "--name <<right>> -P --expose 80"]]
  loses: [The middle reaches both]
  says: with -P
a third network for the middle:
  replace:
    - - docker network connect <<back>> <<middle>>
      - "docker network create side; docker network connect side <<middle>>; docker network connect side <<right>>"
  loses: [The middle reaches both]
  says: is not in
programs that end after five minutes:
  replace: [[sleep infinity, sleep 300]]
  loses: [The middle reaches both]
  says: within ten minutes
a fixed address at the left:
  replace: [["--name <<left>>", "--name <<left>> --add-host <<middle>>:10.<<one>>.0.3"]]
  loses: [Addresses may change]
  says: without --add-host
a database that is gone when it stops:
  replace: [["--name <<right>>", "--rm --name <<right>>"]]
  loses: [Addresses may change]
  says: with --rm is gone

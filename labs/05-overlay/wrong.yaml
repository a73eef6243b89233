two bridges of one name:
  replace: [[-d overlay --attachable, ""], [docker run -d --name <<client>>, "docker network create <<net>>; docker run -d --name <<client>>"]]
  loses: [One network on two hosts]
  says: still be two networks
not attachable:
  replace: [[--attachable, ""]]
  loses: [One network on two hosts]
  says: only services can use it
a detour over a port:
  replace: [[--network <<net>> nginx, "-p 8080:80 nginx"]]
  loses: [One network on two hosts]
  says: detour
the VNI of another student:
  replace: [[<<vni>>, "4097"]]
  loses: [The tunnel]
  says: Each student has another one
the usual MTU:
  replace: [[--opt com.docker.network.driver.mtu=<<mtu>>, ""]]
  loses: [Large packets arrive]
  says: must know the MTU
another MTU:
  replace: [["mtu: 1", "mtu: 2"]]
  loses: [The MTU of the path]
  says: Count the headers
one byte too many:
  replace: [[mtu=<<mtu>>, "mtu=$((<<mtu>> + 1))"]]
  loses: [Large packets arrive]
  says: larger than that of the path
a small MTU only in two containers:
  replace:
    - - "--opt com.docker.network.driver.mtu=<<mtu>>"
      - ""
    - - "--network <<net>> nginx"
      - "--network <<net>> --cap-add NET_ADMIN nginx; docker exec <<server>> ip link set eth0 mtu 1200"
    - - alpine sleep infinity
      - "--cap-add NET_ADMIN alpine sh -c 'ip link set eth0 mtu 1200; sleep infinity'"
  loses: [Large packets arrive]
  says: also between new containers
the server in another overlay:
  replace:
    - - docker run -d --name <<server>> --network <<net>>
      - "docker network create -d overlay --attachable --opt com.docker.network.driver.mtu=<<mtu>> side; docker run -d --name <<server>> --network side"
    - - sleep infinity
      - "sleep infinity; docker network connect side <<client>>"
  loses: [One network on two hosts]
  says: has no endpoint in
a port at the client:
  replace: [["--name <<client>>", "--name <<client>> -p 8080:80"]]
  loses: [One network on two hosts]
  says: publishes a port
all ports:
  replace: [["--name <<server>>", "--name <<server>> -P"]]
  loses: [One network on two hosts]
  says: with -P

a restart:
  replace: [[case <<cause>>, case unknown]]
  loses: [It is repaired]
  says: a restart does not
fewer replicas:
  replace: [[case <<cause>>, case unknown], [--force, --replicas 1]]
  loses: [It is repaired]
  says: hide the symptom
a fixed address:
  replace: [[shoal wait 10s, 'eval "$(shoal env <<home>>)"; docker rm -f <<client>>; docker run -d --name <<client>> --add-host <<service>>:10.0.0.9 alpine sleep infinity']]
  loses: [It is repaired]
  says: must ask the service
everything anew:
  replace: [[shoal wait 10s, 'eval "$(shoal env <<culprit>>)"; docker rm -f <<bystander>>; docker run -d --name <<bystander>> nginx; shoal wait 10s']]
  loses: [Nothing else is harmed]
  says: had nothing to do with the problem
a guess without evidence:
  replace: [["evidence: ", "evidence: perhaps "]]
  loses: [The evidence]
  says: Measure it there
another cause:
  replace: [["cause: <<cause>>", "cause: names"]]
  loses: [The cause]
  says: not the cause
a new constraint:
  replace:
    - - case <<cause>>
      - "docker service update -d --constraint-add node.hostname==<<home>> <<service>>; case <<cause>>"
    - - move --opt com.docker.network.driver.mtu=<<mtu>>
      - "true"
  loses: [It is repaired]
  says: must keep its constraints
all other hosts drained:
  replace:
    - - shoal wait 10s
      - "for n in node-1 node-2 node-3; do [ $n = <<home>> ] || docker node update --label-add <<label>>=fast --availability drain $n; done; docker node update --label-add <<label>>=fast <<home>>; shoal wait 10s"
    - - move --opt com.docker.network.driver.mtu=<<mtu>>
      - "true"
  loses: [Nothing else is harmed]
  says: must still take tasks
the client on another host:
  replace:
    - - shoal wait 10s
      - 'network=$(docker inspect -f "{{range \$name, \$_ := .NetworkSettings.Networks}}{{\$name}}{{end}}" <<client>>); docker rm -f <<client>>; for n in node-1 node-2 node-3; do case $n in <<home>> | <<culprit>>) ;; *) eval "$(shoal env $n)" ;; esac; done; docker run -d --name <<client>> --network $network alpine sleep infinity; shoal wait 10s'
  loses: [It is repaired]
  says: must run on
an address in /etc/hosts:
  replace:
    - - shoal wait 10s
      - "docker run -d --name side --network host nginx; docker exec <<client>> sh -c 'for n in 2 3 4; do timeout 1 wget -qO /dev/null 192.168.65.$n && echo 192.168.65.$n <<service>> >>/etc/hosts; done'; shoal wait 10s"
  loses: [It is repaired]
  says: in /etc/hosts

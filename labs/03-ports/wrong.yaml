the wrong way round:
  replace: [["<<port>>:80", "81:<<port>>"]]
  loses: [A published port]
  says: wrong way round
only for the host itself:
  replace: [["<<port>>:80", "127.0.0.1:<<port>>:80"]]
  loses: [A published port]
  says: 127.0.0.1 only
a port together with host:
  replace: [[--network host, "--network host -p 80:80"]]
  loses: [The network of the host]
  says: does nothing together
the address of the container:
  replace: [[192.168.65., 172.17.0.]]
  loses: [The way out]
  says: means nothing outside its host
the later one wins:
  replace: [["survivor: <<direct>>", "survivor: <<late>>"]]
  loses: ["Two servers, one port"]
  says: does not run
the port of another container:
  replace: [["--name <<web>> -p", "--name <<web>> nginx; docker run -d -p"]]
  loses: [A published port]
  says: Another container publishes
another server:
  replace: [[":80 nginx", ":80 traefik/whoami"]]
  loses: [A published port]
  says: is no nginx
port 80 from another container:
  replace: [["--network host nginx", "--network host alpine sleep infinity; docker run -d -p 80:80 nginx"]]
  loses: [The network of the host]
  says: must itself be

x-member: &member
  image: host
  restart: always
  volumes:
    - ${BUILD:?the folder of the build}:/srv:ro
    - ./zoo.cfg:/app/zoo.cfg:ro
    - /etc/java-${JDK:-17}-openjdk:/etc/java-${JDK:-17}-openjdk:ro
  command:
    - sh
    - -c
    - test -s /data/myid || { echo $${HOSTNAME#n} >/data/myid; sync /data/myid; };
      exec /usr/lib/jvm/java-${JDK:-17}-openjdk-*/bin/java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1
      -Dzookeeper.forceSync=${FORCE_SYNC:-yes} -cp '/srv/*' org.apache.zookeeper.server.quorum.QuorumPeerMain /app/zoo.cfg
services:
  n1: {<<: *member, hostname: n1}
  n2: {<<: *member, hostname: n2}
  n3: {<<: *member, hostname: n3}
